// Reproduces the write patterns of a log directory, using the same `Disk` calls as the journal and the segments.
import { randomBytes } from 'node:crypto'
import type { Disk, Done, File, OpenMode } from '@millrace/base'

const KIB = 1024
const MIB = 1024 * KIB
/** The size of a journal file, which is overwritten in place. */
const JOURNAL_BYTES = 32 * MIB
const SEGMENT_BYTES = 64 * MIB
const SMALL_COMMIT_BYTES = 4 * KIB
const LARGE_WRITE_BYTES = MIB

/** The space that the workloads need. */
export const WORKLOAD_BYTES = JOURNAL_BYTES + SEGMENT_BYTES

/** The measurements of one workload. Each write is durable before the next one starts. */
export interface WriteFigures {
  readonly writes: number
  readonly writesPerSecond: number
  readonly bytesPerSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
}

export const WORKLOADS = {
  smallCommits: 'Journal writes of 4 KiB',
  largeCommits: 'Journal writes of 1 MiB',
  appends: 'Synced appends of 1 MiB',
  commitsBesideAppends: 'Journal writes of 4 KiB beside appends',
} as const

export type DiskFigures = Readonly<Record<keyof typeof WORKLOADS, WriteFigures>>

export interface WorkloadOptions {
  readonly disk: Disk
  /** An empty directory, which the caller removes. */
  readonly directory: string
  /** The time for all workloads together. */
  readonly durationMs: number
  readonly nowMs: () => number
  readonly signal: AbortSignal
  readonly onProgress: (text: string) => void
}

/** Makes one durable write, and resolves with its size. */
type Write = () => Promise<number>

/** Runs the workloads in turn. Rejects with an `IoError`, or with the reason of the signal. */
export async function measureDisk(options: WorkloadOptions): Promise<DiskFigures> {
  await using journal = await openFile(options, 'journal', 'overwrite')
  await using segment = await openFile(options, 'segment', 'create')
  const [small, large] = [overwriter(journal, SMALL_COMMIT_BYTES), overwriter(journal, LARGE_WRITE_BYTES)]
  const append = appender(segment)
  options.onProgress('Allocating a journal file')
  for (let bytes = 0; bytes < JOURNAL_BYTES; bytes += await large()) options.signal.throwIfAborted()
  const run = async (name: keyof DiskFigures, ...writers: readonly Write[]): Promise<WriteFigures> => {
    options.onProgress(WORKLOADS[name])
    const running = writers.map((write) => repeat(write, options))
    // Even after a failure, wait for all writes to finish before the files are closed.
    await Promise.allSettled(running)
    return (await Promise.all(running))[0] as WriteFigures
  }
  return {
    smallCommits: await run('smallCommits', small),
    largeCommits: await run('largeCommits', large),
    appends: await run('appends', append),
    commitsBesideAppends: await run('commitsBesideAppends', small, append),
  }
}

async function openFile(
  { disk, directory }: WorkloadOptions,
  name: string,
  mode: OpenMode,
): Promise<File & AsyncDisposable> {
  const file = await call<File>((done) => disk.open(`${directory}/${name}`, mode, done))
  return Object.assign(file, {
    [Symbol.asyncDispose]: () => new Promise<void>((resolve) => file.close(() => resolve())),
  })
}

function overwriter(file: File, size: number): Write {
  // Random bytes keep a compressing file system from looking faster than it is.
  const bytes = randomBytes(size)
  let position = 0
  return async () => {
    await call<void>((done) => file.writeAt(position, [bytes], done))
    position = (position + size) % JOURNAL_BYTES
    return size
  }
}

function appender(file: File): Write {
  const bytes = randomBytes(LARGE_WRITE_BYTES)
  return async () => {
    if (file.size >= SEGMENT_BYTES) file.truncateBlocking(0)
    file.appendBlocking([bytes])
    await call<void>((done) => file.sync(done))
    return bytes.length
  }
}

async function repeat(write: Write, { durationMs, nowMs, signal }: WorkloadOptions): Promise<WriteFigures> {
  const startMs = nowMs()
  const times: number[] = []
  let bytes = 0
  do {
    signal.throwIfAborted()
    const beforeMs = nowMs()
    bytes += await write()
    times.push(nowMs() - beforeMs)
  } while (nowMs() - startMs < durationMs / Object.keys(WORKLOADS).length)
  const seconds = (nowMs() - startMs) / 1000
  const sorted = Float64Array.from(times).sort()
  const percentile = (share: number): number => Number(sorted[Math.ceil(share * sorted.length) - 1]?.toPrecision(3))
  return {
    writes: times.length,
    writesPerSecond: Math.round(times.length / seconds),
    bytesPerSecond: Math.round(bytes / seconds),
    p50Ms: percentile(0.5),
    p99Ms: percentile(0.99),
    maxMs: percentile(1),
  }
}

function call<T>(start: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => start((error, value) => (error === null ? resolve(value) : reject(error))))
}
