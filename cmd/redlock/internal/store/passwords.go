package store

import (
	"regexp"
	"strings"
)

// Placeholder stands where a password was: what is printed may be kept.
const Placeholder = "PASSWORD"

// passwordName matches the name of a parameter such as password, sslpassword or sentinel_password.
const passwordName = `(?i)([?&]\w*password=)`

// The query of a URL may have passwords, and with PostgreSQL a second URL with its own.
var (
	passwordParameter = regexp.MustCompile(passwordName + `[^&]*`)
	listenSecret      = regexp.MustCompile(`(?i)(@|%40|password)`)
	listenParameter   = regexp.MustCompile(`(?i)([?&]listen=)[^&]*` + listenSecret.String() + `[^&]*`)
)

func withoutQueryPasswords(text string) string {
	text = listenParameter.ReplaceAllString(text, "${1}URL_WITH_"+Placeholder)
	return passwordParameter.ReplaceAllString(text, "${1}"+Placeholder)
}

// lettuceMaster matches the end of a URL in which a # begins the master's name, also behind a password.
var lettuceMaster = regexp.MustCompile(`(?i)^rediss?-sentinel://.*(#[^#@]*)$`)

// WithoutPasswords replaces the passwords in a list of URLs.
func WithoutPasswords(list string) string {
	if areKeywords(list) {
		return withoutKeywordPasswords(list)
	}
	urls := Rejoin(strings.Split(strings.TrimSpace(list), ","))
	for i, url := range urls {
		master := lettuceMaster.FindStringSubmatch(url)
		url = withoutQueryPasswords(url)
		if master != nil && !strings.HasSuffix(url, master[1]) {
			url += master[1]
		}
		urls[i] = url
		begin := strings.Index(url, "://") + len("://")
		if begin < len("://") {
			begin = 0
		}
		// The last @ ends the credentials, but a socket's path may have one, too.
		end := strings.LastIndex(url, "@")
		if strings.HasPrefix(strings.ToLower(url), "unix://") {
			end = strings.LastIndex(url, "@/")
		}
		if end < begin || url[begin] == '/' {
			continue
		}
		if user, _, ok := strings.Cut(url[begin:end], ":"); ok {
			urls[i] = url[:begin] + user + ":" + Placeholder + url[end:]
		}
	}
	return strings.Join(urls, ",")
}

// credentials reach up to the last @: passwords may hold anything.
var credentials = regexp.MustCompile(`(?s)://.*@`)

// MaskPasswords hides all that may be a password in a message. The message may quote a malformed
// URL, so this hides more than WithoutPasswords does.
func MaskPasswords(text string) string {
	text = credentials.ReplaceAllString(withoutQueryPasswords(text), "://***@")
	return quotedPassword.ReplaceAllString(text, "${1}"+Placeholder)
}
