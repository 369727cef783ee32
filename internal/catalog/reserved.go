package catalog

// IsReserved reports whether a server keeps its own state in the stream of that name. Every guard for such streams
// uses this function, so a new one is added only here.
//
// It compares whole names and not a prefix, because existing stores may have other streams that begin with "_aof.".
func IsReserved(name string) bool { return name == "_aof.sent" }
