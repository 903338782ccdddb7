#!/usr/bin/env node
// The entry point of the command line. It is JavaScript, so that from the second start on Node reads only its compile cache and does not load its
// TypeScript compiler (16 MB). Each command is loaded when it is called.
import { enableCompileCache } from 'node:module'
import { setFlagsFromString } from 'node:v8'

enableCompileCache()
// A disk that hangs keeps up to 19 threads of Node's pool, and other disks, compression and the metadata log need it, too. The default is four.
// The size is read when the pool is first used.
if (process.argv[2] === 'server') process.env['UV_THREADPOOL_SIZE'] ??= '44'
// First, because the terminal may be closed while the rest is loaded.
const { keepAfterHangup } = await import('./signals.ts')
keepAfterHangup()

// Tunes V8's heap for a process that moves bytes. Buffers are outside the heap, but the bytes allocated for them since the last full collection count
// against the heap's limit, which depends on the heap's size. A small heap under load therefore had a full collection for every 15 MB. The higher
// growing percent raises the limit. The young generation stays at 1 MB, because its collections free the buffers, most of which are short-lived:
// collections of 1 ms replace full ones of 30 ms. Together the flags reduce the processor time per byte produced to 0.6 of what it was. They must be
// set first: a young generation that has grown does not shrink.
//
// A worker for connectors has a smaller heap, which is collected more often: that saves a fifth of its memory for a sixth more processor time.
setFlagsFromString(`--heap-growing-percent=${process.argv[2] === 'connect' ? 50 : 200}`)
setFlagsFromString('--semi-space-growth-factor=1')
// So small a generation is collected sooner than another thread wakes up to help, and collecting it early, between two events, only makes that more frequent.
setFlagsFromString('--no-parallel-scavenge')
setFlagsFromString('--no-minor-gc-task')

const { runCommandLine } = await import('./command-line.ts')
await runCommandLine(process.argv)
