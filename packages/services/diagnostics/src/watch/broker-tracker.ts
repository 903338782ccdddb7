import { type BrokerActivity, type InvalidRecordsReport, ErrorCode, getOrInsert, PRODUCE_PHASES } from '@millrace/base'
import type { ConfigEntry, LogDir, BrokerIntegrity } from '@millrace/client'
import { isCordoned } from '@millrace/operations'
import type { DirectoryState } from '../snapshot.ts'
import type { Series } from '../view.ts'
import { parseSamples } from './metrics-text.ts'
import { Samples } from './samples.ts'
import type { Traffic } from './topic-tracker.ts'

const HOUR_MS = 3_600_000
const MINUTE_MS = 60_000
/** The min number of one-minute samples for a forecast. */
const MIN_SAMPLES = 10
/** No forecast is made for a disk that would take years to fill. */
const FORECAST_MS = 365 * 24 * HOUR_MS

/** Tracks the disk usage and traffic of a broker. */
export class BrokerTracker {
  integrity: BrokerIntegrity | null = null
  readonly usedSamples = new Samples(MINUTE_MS)
  readonly phaseSamples = new Map(PRODUCE_PHASES.map((phase) => [phase, new Samples(10_000)]))
  activity: BrokerActivity | null = null
  invalidRecords: InvalidRecordsReport | null = null
  directories: readonly DirectoryState[] = []
  isCordoned = false
  minFreeBytes = 0
  fullPaths: readonly string[] = []
  usedBytes: number | null = null
  totalBytes: number | null = null
  growthBytesPerHour: number | null = null
  fullAtMs: number | null = null
  writtenPerSecond: number | null = null
  readPerSecond: number | null = null
  private readonly disks = new Map<string, Samples>()
  private traffic: { readonly atMs: number; readonly counts: Traffic } | null = null

  recordDirectories(logDirs: readonly LogDir[], atMs: number): void {
    this.directories = logDirs.map(directoryState)
    this.isCordoned = isCordoned(logDirs, logDirs[0]?.broker ?? -1)
    const disks = distinctDisks(this.directories)
    this.usedBytes = total(disks.map(({ usedBytes }) => usedBytes))
    this.totalBytes = total(disks.map(({ totalBytes }) => totalBytes))
    this.usedSamples.add(atMs, this.usedBytes)
    const forecasts = disks.map((disk) => this.forecast(disk, atMs))
    this.growthBytesPerHour = total(forecasts.map(({ growth }) => growth))
    const dates = forecasts.flatMap(({ fullAtMs }) => (fullAtMs === null ? [] : [fullAtMs]))
    this.fullAtMs = dates.length === 0 ? null : Math.min(...dates)
  }

  recordTraffic(counts: Traffic, atMs: number): void {
    const before = this.traffic
    this.traffic = { atMs, counts }
    if (before === null || atMs <= before.atMs) return
    const rate = (now: number, then: number): number => (now < then ? now : now - then) / ((atMs - before.atMs) / 1000)
    this.writtenPerSecond = rate(counts.written, before.counts.written)
    this.readPerSecond = rate(counts.read, before.counts.read)
  }

  recordActivity(activity: BrokerActivity | null, atMs: number): void {
    this.activity = activity
    for (const [phase, samples] of this.phaseSamples) samples.add(atMs, activity?.phases[phase].meanMs ?? null)
  }

  /** Clears the traffic figures when the broker stops responding. */
  trafficUnknown(): void {
    this.activity = this.traffic = this.writtenPerSecond = this.readPerSecond = null
    this.invalidRecords = null
    this.fullPaths = []
  }

  private forecast(
    { path, usedBytes, freeBytes }: DirectoryState,
    atMs: number,
  ): { readonly growth: number | null; readonly fullAtMs: number | null } {
    const samples = getOrInsert(this.disks, path, () => new Samples(MINUTE_MS))
    samples.add(atMs, usedBytes)
    const growth = growthPerHour(samples.series())
    if (growth === null || growth <= 0 || freeBytes === null) return { growth, fullAtMs: null }
    const leftMs = (freeBytes / growth) * HOUR_MS
    return { growth, fullAtMs: leftMs > FORECAST_MS ? null : atMs + leftMs }
  }
}

/** Returns the slope of the best-fit line in units per hour, or null if there are too few values. */
export function growthPerHour({ stepMs, values }: Series): number | null {
  const known = Array.from(values, (value, at) => ({ hours: (at * stepMs) / HOUR_MS, value })).filter(
    ({ value }) => !Number.isNaN(value),
  )
  if (known.length < MIN_SAMPLES) return null
  const mean = (of: (point: (typeof known)[number]) => number): number =>
    known.reduce((sum, point) => sum + of(point), 0) / known.length
  const [hours, level] = [mean((point) => point.hours), mean((point) => point.value)]
  const spread = mean((point) => (point.hours - hours) ** 2)
  return spread === 0 ? null : mean((point) => (point.hours - hours) * (point.value - level)) / spread
}

export function directoryState({ path, error, totalBytes, usableBytes }: LogDir): DirectoryState {
  return {
    path,
    usedBytes: totalBytes === null || usableBytes === null ? null : totalBytes - usableBytes,
    totalBytes,
    freeBytes: usableBytes,
    error: error === null ? null : error.message,
    ...(error?.code === ErrorCode.REQUEST_TIMED_OUT && { isStalled: true }),
  }
}

/** `log.dir.min.free.bytes` in the settings of a broker. Apache Kafka has no such limit. */
export function parseMinFreeBytes(settings: readonly ConfigEntry[]): number {
  return Number(settings.find(({ name }) => name === 'log.dir.min.free.bytes')?.value ?? 0)
}

/** The log directories that are full according to the metrics of a node. */
export function parseFullPaths(metrics: string): readonly string[] {
  return [...parseSamples(metrics, 'millrace_broker_directory_state')].flatMap(
    ({ labels: [path = '', state], value }) => (state === 'full' && value === 1 ? path : []),
  )
}

/**
 * Returns one directory per disk. Directories are assumed to share a disk if they report the same size and nearly the
 * same free space.
 */
function distinctDisks(directories: readonly DirectoryState[]): readonly DirectoryState[] {
  const isSame = (one: DirectoryState, other: DirectoryState): boolean =>
    one.totalBytes === other.totalBytes &&
    Math.abs((one.freeBytes ?? 0) - (other.freeBytes ?? 0)) <= (one.totalBytes ?? 0) / 10_000
  return directories.filter(
    (directory, at) =>
      directory.totalBytes !== null && directories.findIndex((other) => isSame(directory, other)) === at,
  )
}

/** Sums the known values, or returns null if there are none. */
function total(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null)
  return known.length === 0 ? null : known.reduce((sum, value) => sum + value, 0)
}
