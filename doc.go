// Package aof is an embeddable, append-only log. A [Store] keeps many named streams of records in one directory, and
// can serve as a write-ahead log, an event store or a durable queue. Appends are durable by default. Older records are
// compressed, and can be uploaded to an object store such as S3.
//
//	store, err := aof.Open(ctx, "data", nil) // creates the directory if necessary
//	defer store.Close()
//	orders, err := store.OpenStream(ctx, "orders", nil)
//	seq, err := orders.Append(ctx, []byte("first")) // durable when it returns
//	for rec, err := range orders.Read(ctx, aof.ReaderOptions{ToNewest: true}) {
//		fmt.Println(rec.Seq, string(rec.Data)) // 1 first
//	}
//
// A record is opaque bytes with a time and a sequence number, its [Seq]. The first record of a stream has seq 1 and
// there are no gaps; 0 means none.
//
// This package runs a store inside your program. To use a store on a server, see [github.com/aof2/aof/aofclient], which
// has the same calls. For tests, [github.com/aof2/aof/aoftest] provides in-memory stores that can simulate crashes.
//
// # Appending and reading
//
// [Stream.Append] appends records. [Stream.AppendBatch] adds types, headers, a choice of durability ([Ack]) and
// optimistic concurrency control. [Store.Commit] appends to several streams atomically, under conditions.
//
// [Stream.Read] reads one stream and waits for new records, and [Store.Read] reads all streams in one global order. To
// resume after a restart, save [Record.Cursor] or [StreamRecord.Position] with your results.
//
// # Transactions and consumers
//
// [Update] runs a function that reads streams and appends, and runs it again after a conflict. [Consume] passes records
// to a handler and stores its position in the log, in the same commit as the handler's appends. Both take a [Log],
// which is a Store or a client of a server.
//
// # Durability
//
// By default, when an append returns without an error, its records have been fsynced. After a crash of the process or
// the operating system, or a loss of power, reopening the directory yields exactly the acknowledged records, plus
// possibly a prefix of those still in progress: in order, with no gaps and no duplicates. Damage is reported as an
// exact range and never returned as data.
//
// This relies on a disk that keeps what it reported as flushed, and that does not damage unchanged bytes of a sector
// while the sector is rewritten (powersafe overwrite).
//
// # Errors and retries
//
// An append returns a non-zero Seq exactly when its records were accepted:
//
//   - Seq 0 and an error: nothing was appended, and it is safe to try again.
//   - Seq > 0 and an error: the records were accepted, but may not be durable ([UnsettledError]). Do not append them
//     again. While the store is open, [Stream.WaitDurable] determines the outcome.
//
// [Retryable] reports whether a call may be repeated. An error that matches [ErrUnsettled] also matches the error that
// ended the wait, such as a context's. An append, a commit or an update with an idempotency key may be repeated after
// any error, and is applied once: see [Commit.IdempotencyKey].
//
// # Storage tiers and the bucket
//
// All streams share one journal, a sequence of files (the hot tier; some identifiers call them hot files). A full
// journal file is sealed, which makes it immutable, and compressed into a pack (the warm tier). With [Options.Cold],
// packs are also uploaded to a bucket (the cold tier), and so is the journal tail: the newest records, which are not in
// a pack yet. Local packs are evicted when their space is needed, and hydrated (downloaded again) when they are read
// often. Readers find a record in any tier.
//
// # Backup, restore and failover
//
// [Store.Backup] copies a store while it is in use, and [Restore] recreates one from its bucket alone. [Store.Verify]
// finds damage, and [Store.Mend] repairs it from a backup.
//
// With [Options.Lease], machines that share a bucket fail over automatically. [OpenOrFollow] opens the store as the
// leader or as a follower, which replicates it through the bucket and serves reads. A failover can roll back records
// that were not yet uploaded (see [ListKept]); append with [AckBucket] to acknowledge only uploaded records.
//
// # Retention and erasure
//
// [Retention] trims old records by age, size or count, and [Stream.TrimBefore] trims them explicitly. [Store.Forget]
// erases records from the store's files and its bucket, as the GDPR may require.
//
// # Monitoring
//
// [Store.Stats] and [Event] report what a store is doing. [Inspect] reads a directory without locking it.
//
// # Concurrency and blocking
//
// A Store and its Streams are safe for concurrent use; a Reader is not. When Close returns, every goroutine of the
// Store has ended.
//
// Append, Next and Hydrate take a context and wait. TryAppend, TryNext and TryHydrate never wait for the disk: when
// they cannot proceed, they return a [WouldBlockError] with the reason and a channel to wait on.
//
// # Compatibility
//
// Programs written for a released version compile and work with every later one, which also opens the stores that they
// wrote. Structs may gain fields, so name the fields in literals. Kinds, states and reasons may gain values, so give
// switches a default case.
package aof
