#!/usr/bin/env node
// The entry point of the command line. It is JavaScript, so that from the second start on Node reads only its compile cache and does not load its
// TypeScript compiler (16 MB). Each command is loaded when it is called.
import { enableCompileCache } from 'node:module'
import { setFlagsFromString } from 'node:v8'

enableCompileCache()
// A disk that hangs keeps up to 24 threads of Node's pool, and other disks, compression and the metadata log need it, too. The default is four.
// The size is read when the pool is first used, so the installed command sets it even earlier (`scripts/launcher.cjs`).
if (process.argv[2] === 'server') process.env['UV_THREADPOOL_SIZE'] ??= '54'
// First, because the terminal may be closed while the rest is loaded.
const { keepAfterHangup } = await import('./signals.ts')
keepAfterHangup()

// Before the rest is loaded: a young generation that has grown does not shrink.
const { heapFlags, preloadedBuiltins } = await import('./heap-flags.ts')
for (const name of preloadedBuiltins(process.argv[2])) process.getBuiltinModule(name)
for (const flag of heapFlags(process.argv[2])) setFlagsFromString(flag)
if (['server', '--service-process'].includes(process.argv[2] ?? ''))
  (await import('./thread-priorities.ts')).setThreadPriorities(process.argv[2] === 'server' ? 'node' : 'services')

// The build replaces this name with a string, so only a command line that runs from its sources looks for its commit.
if (typeof MILLRACE_COMMIT === 'undefined')
  globalThis.MILLRACE_COMMIT = (await import('./source-commit.js')).findSourceCommit()

// A node starts its service process with this file, too, so that every kind of installation has it.
if (process.argv[2] === '--service-process') (await import('./services/program.ts')).runServiceProcess()
else await (await import('./command-line.ts')).runCommandLine(process.argv)
