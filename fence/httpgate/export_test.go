package httpgate

// LimitSpools gives g its own limits for waiting uploads, so that a test need not send a gigabyte.
func (g *Gate) LimitSpools(each, total int64) { g.spools = &quota{each: each, total: total} }
