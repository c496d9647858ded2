package store

import (
	"cmp"
	"regexp"
	"strings"
)

// Placeholder is printed in place of a password. Output may end up in a log.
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

// lettuceMaster matches a Sentinel URL in Lettuce's form. There a # begins the master's name, even
// after a password.
var lettuceMaster = regexp.MustCompile(`(?i)^rediss?-sentinel://.*(#[^#@]*)$`)

// WithoutPasswords replaces the passwords in a list of addresses by Placeholder. The rest stays as
// it is, so that a user can paste it.
func WithoutPasswords(list string) string {
	if areKeywords(list) {
		return withoutKeywordPasswords(list)
	}
	urls := Rejoin(strings.Split(strings.TrimSpace(list), ","))
	for i, url := range urls {
		master := lettuceMaster.FindStringSubmatch(url)
		url = withoutQueryPasswords(url)
		if master != nil && !strings.HasSuffix(url, master[1]) {
			url += master[1] // it was taken for the end of a password
		}
		urls[i] = withoutUserPassword(url)
	}
	return strings.Join(urls, ",")
}

// atInParameter matches a URL whose last @ may belong to a parameter, or may end a password that looks like one.
var atInParameter = regexp.MustCompile(`(?s)[?&].*=.*@`)

// Address returns a URL without its credentials and parameters. Unlike WithoutPasswords, it also hides an
// ambiguous URL completely, so the result is for display and cannot be pasted into a command.
func Address(url string) string {
	if areKeywords(url) {
		return withoutKeywordPasswords(url)
	}
	_, rest, _ := strings.Cut(url, "://")
	rest = cmp.Or(rest, url)
	scheme := strings.TrimSuffix(url, rest)
	if atInParameter.MatchString(rest) || strings.ContainsAny(scheme, "@?") || strings.Count(scheme, ":") > 1 {
		return "(not shown, because it may contain a password)"
	}
	rest = rest[strings.LastIndex(rest, "@")+1:]
	if i := strings.IndexAny(rest, "?&"); i >= 0 { // & may be a typo
		rest = rest[:i]
	}
	return scheme + rest
}

// withoutUserPassword replaces the password in the user:password@ of url.
func withoutUserPassword(url string) string {
	begin := 0
	if i := strings.Index(url, "://"); i >= 0 {
		begin = i + len("://")
	}
	// The last @ ends the credentials, but a socket's path may have one, too.
	end := strings.LastIndex(url, "@")
	if strings.HasPrefix(strings.ToLower(url), "unix://") {
		end = strings.LastIndex(url, "@/")
	}
	if end < begin || url[begin] == '/' {
		return url
	}
	user, _, hasPassword := strings.Cut(url[begin:end], ":")
	if !hasPassword {
		return url
	}
	return url[:begin] + user + ":" + Placeholder + url[end:]
}

// credentials matches up to the last @, because a password may hold any character.
var credentials = regexp.MustCompile(`(?s)://.*@`)

// MaskPasswords hides all that may be a password in a message. The message may quote a malformed
// URL, so this hides more than WithoutPasswords does.
func MaskPasswords(text string) string {
	text = credentials.ReplaceAllString(withoutQueryPasswords(text), "://***@")
	return quotedPassword.ReplaceAllString(text, "${1}"+Placeholder)
}
