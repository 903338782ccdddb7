import { mkdtemp, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { errorMessage, MillraceError, sizeText, speedText } from '@millrace/base'
import { NodeDisk } from '@millrace/runtime'
import { commandProcess } from '../../command-process.ts'
import { type DiskFigures, measureDisk, WORKLOAD_BYTES, WORKLOADS } from '../../disk-workloads.ts'
import { note, print, printJson, watchReader } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { onShutdownSignal, signalExitCode } from '../../signals.ts'

interface DiskTestOptions {
  /** The duration of the test, in milliseconds. */
  readonly duration: number
  readonly json?: boolean
}

/** The free space that the test requires, so that it cannot fill a disk that a node is using. */
const MIN_FREE_BYTES = 4 * WORKLOAD_BYTES
/** The types that Linux reports for tmpfs and ramfs. */
const MEMORY_FILE_SYSTEMS: ReadonlySet<number> = new Set([0x0102_1994, 0x8584_58f6])

const VERDICTS = {
  fast: 'This disk is fast enough for latency-sensitive workloads.',
  sufficient: 'This disk is sufficient for most workloads.',
  slow: 'This disk is slow. Use an SSD, or a volume with more provisioned IOPS and throughput.',
  volatile: 'This file system is in memory, and loses all records at a reboot. Use a disk.',
} as const

/** The performance that a broker can expect from a disk. */
export interface DiskForecast {
  readonly verdict: keyof typeof VERDICTS
  readonly idleLatencyMs: number
  readonly loadedP99Ms: number
  readonly smallBatchBytesPerSecond: number
  readonly largeBatchBytesPerSecond: number
}

/** Benchmarks the disk that holds a directory, and prints the expected broker performance. */
export async function testDisk(directory: string, options: DiskTestOptions): Promise<void> {
  watchReader({ outlivesReader: true })
  const stop = new AbortController()
  onShutdownSignal((signal) => {
    commandProcess().exitCode = signalExitCode(signal)
    stop.abort()
  })
  try {
    const { type, bavail, bsize } = await statfs(directory)
    if (bavail * bsize < MIN_FREE_BYTES) throw new Error(`only ${sizeText(bavail * bsize)} are free`)
    const figures = await measureIn(directory, options.duration, stop.signal)
    const expected = { ...forecast(figures), ...(MEMORY_FILE_SYSTEMS.has(type) && { verdict: 'volatile' as const }) }
    if (options.json === true) printJson({ directory, ...figures, ...expected })
    else printResult(figures, expected)
  } catch (cause) {
    if (stop.signal.aborted) return note('The test was interrupted, and its files were removed.')
    throw new MillraceError('IO_FAILED', `The disk of ${directory} cannot be tested: ${errorMessage(cause)}`, {
      cause,
      fix: `Name an existing directory that this user can write to, with ${sizeText(MIN_FREE_BYTES)} of free space.`,
    })
  }
}

async function measureIn(parent: string, durationMs: number, signal: AbortSignal): Promise<DiskFigures> {
  // The name must not end with a hyphen and digits, or it would look like a partition directory.
  const directory = await mkdtemp(join(parent, '.millrace-disk-test.'))
  try {
    const onProgress = (text: string): void => note(`${text} ...`)
    return await measureDisk({
      disk: new NodeDisk(),
      directory,
      durationMs,
      nowMs: () => performance.now(),
      signal,
      onProgress,
    })
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** Estimates produce latency and throughput from the disk measurements. */
export function forecast({ smallCommits, largeCommits, appends, commitsBesideAppends }: DiskFigures): DiskForecast {
  const reaches = (p99Ms: number, bytesPerSecond: number): boolean =>
    smallCommits.p99Ms <= p99Ms && appends.bytesPerSecond >= bytesPerSecond
  return {
    verdict: reaches(2, 200e6) ? 'fast' : reaches(10, 50e6) ? 'sufficient' : 'slow',
    idleLatencyMs: smallCommits.p50Ms,
    // Under load, a batch waits for two journal writes: the one in progress, and the one that contains the batch.
    loadedP99Ms: Number((commitsBesideAppends.p50Ms + commitsBesideAppends.p99Ms).toPrecision(3)),
    // Small batches are written twice: to the journal, and later to their segment.
    smallBatchBytesPerSecond: Math.round(1 / (1 / largeCommits.bytesPerSecond + 1 / appends.bytesPerSecond)),
    largeBatchBytesPerSecond: appends.bytesPerSecond,
  }
}

function printResult(figures: DiskFigures, expected: DiskForecast): void {
  printTable(
    ['WORKLOAD', 'WRITES/S', 'THROUGHPUT', 'P50 MS', 'P99 MS', 'MAX MS'],
    Object.entries(WORKLOADS).map(([name, title]) => {
      const { writesPerSecond, bytesPerSecond, p50Ms, p99Ms, maxMs } = figures[name as keyof DiskFigures]
      return [title, writesPerSecond, speedText(bytesPerSecond), p50Ms, p99Ms, maxMs]
    }),
  )
  const [small, large] = [expected.smallBatchBytesPerSecond, expected.largeBatchBytesPerSecond].map(speedText)
  print(`
Expect the disk to add about ${expected.idleLatencyMs} ms to a write, and ${expected.loadedP99Ms} ms at p99 beside a bulk load.
It takes about ${small} of small batches, or ${large} of large ones, including those that the broker replicates.
${VERDICTS[expected.verdict]}
`)
}
