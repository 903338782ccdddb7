import fs from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import type { DirEntry, Done } from '@millrace/base'
import { ioError } from '../io-error.ts'

/**
 * The maximum number of concurrent `stat` calls per listing. Each call can block a thread of the pool that all disks
 * share, so one slow disk could otherwise hold up the others.
 */
const MAX_CONCURRENT_STATS = 4
/**
 * A listing with at least this many entries uses a worker thread. Synchronous `stat` calls there are several times
 * cheaper than calls through the thread pool.
 */
const THREAD_ENTRIES = 4096

/** The worker thread reports this value in place of a size if the entry is a directory. */
const DIRECTORY = -1
/**
 * The source code of the worker thread, which reads each entry's size and modification time. The thread posts partial
 * results regularly, so that a slow disk does not appear to hang.
 *
 * The code is a string so that every bundle includes it. It must work both as a module and as a script, because the
 * process options determine how Node runs it.
 */
const THREAD_PROGRAM = `
const { statSync } = process.getBuiltinModule('node:fs')
const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads')
let values = []
let sentMs = performance.now()
function send() {
  parentPort.postMessage(new Float64Array(values))
  values = []
  sentMs = performance.now()
}
for (const name of workerData.names.split('/')) {
  const stats = statSync(workerData.path + '/' + name)
  values.push(stats.isDirectory() ? ${DIRECTORY} : stats.size, stats.mtimeMs)
  if (values.length >= 4096 || performance.now() - sentMs > 50) send()
}
send()
`

/**
 * How many more worker threads may be started. Threads are limited because each takes about 10 MB. If none is free, a
 * listing uses the thread pool instead of waiting, since the busy threads may be stuck on a hung disk.
 */
let freeThreads = 4

/**
 * One call of `Disk.list`: reads sizes and times of all entries, in the order of their names. Entries that are deleted
 * meanwhile are omitted.
 */
export class Listing {
  private readonly path: string
  private readonly done: Done<readonly DirEntry[]>
  private readonly progressed: (() => void) | undefined
  private names: readonly string[] = []
  /** One result slot for each name whose `stat` has been started. */
  private readonly entries: (DirEntry | null)[] = []
  private inFlight = 0
  private failed: unknown = null

  constructor(path: string, done: Done<readonly DirEntry[]>, progressed?: () => void) {
    this.path = path
    this.done = done
    this.progressed = progressed
  }

  start(): void {
    fs.readdir(this.path, (error, names) => {
      if (error !== null) return this.done(ioError(this.path, error), [])
      this.names = names.sort()
      if (names.length >= THREAD_ENTRIES && freeThreads > 0) this.statInThread()
      else this.statInPool()
    })
  }

  /**
   * Reads the entries in a worker thread, as an optimization. When the thread ends or fails, the remaining entries are
   * read through the thread pool, which also reports any disk errors.
   */
  private statInThread(): void {
    const { path, names, entries } = this
    let thread: Worker
    try {
      const workerData = { path, names: names.join('/') }
      thread = new Worker(THREAD_PROGRAM, { eval: true, workerData, execArgv: [], env: {} })
    } catch {
      return this.statInPool()
    }
    freeThreads--
    this.progressed?.()
    thread.on('message', (values: Float64Array) => {
      for (let at = 0; at < values.length; at += 2)
        entries.push(dirEntry(names[entries.length] as string, values[at] as number, values[at + 1] as number))
      this.progressed?.()
    })
    thread.on('error', () => undefined)
    // Read any remaining entries through the pool. The thread cannot report more results at this point, because Node
    // delivers all of a thread's messages before its exit event.
    thread.on('exit', () => {
      freeThreads++
      this.statInPool()
    })
  }

  private statInPool(): void {
    while (this.entries.length < this.names.length && this.inFlight < MAX_CONCURRENT_STATS) this.statNext()
    if (this.inFlight > 0) return
    if (this.failed !== null) return this.done(ioError(this.path, this.failed), [])
    const entries = this.entries.filter((entry) => entry !== null)
    this.done(null, entries)
  }

  private statNext(): void {
    const at = this.entries.push(null) - 1
    const name = this.names[at] as string
    this.inFlight++
    fs.stat(join(this.path, name), (error, stats) => {
      if (error === null) this.entries[at] = dirEntry(name, stats.isDirectory() ? DIRECTORY : stats.size, stats.mtimeMs)
      else if (error.code !== 'ENOENT') this.failed = error
      this.inFlight--
      this.progressed?.()
      this.statInPool()
    })
  }
}

function dirEntry(name: string, size: number, modifiedMs: number): DirEntry {
  const kind = size === DIRECTORY ? 'directory' : 'file'
  return { name, kind, size: Math.max(size, 0), modifiedMs: Math.floor(modifiedMs) }
}
