import { type Codec, type IoError, overrideLimits, type Uuid } from '@millrace/base'
import { encodeBatch, setBaseOffset, setLeaderEpoch, splitBatches, baseOffset } from '@millrace/records'
import {
  DEFAULT_LOG_CONFIG,
  type LogConfig,
  type LogDirectory,
  type LogDirectoryOptions,
  type LogEvents,
  type LogSlice,
  openLogDirectory,
  type OpenedLogs,
  type PartitionLog,
} from '../src/index.ts'
import { SimWorld } from './sim-world.ts'

export const TOPIC_ID: Uuid = 'leJlINeBTOClbIlklGKT0w'
export const SMALL: LogConfig = {
  ...DEFAULT_LOG_CONFIG,
  segmentBytes: 4096,
  indexIntervalBytes: 256,
  fileDeleteDelayMs: 1000,
}

/** For odd seeds, makes background work yield after very few steps, so that other events interleave with it. */
export function shortTurnsFor(seed: number): Disposable {
  const few = 1 + (seed % 3)
  return overrideLimits(seed % 2 === 0 ? {} : { backgroundSteps: few, removedSegments: few, removedDirectoryFiles: 0 })
}

/** Records the events of a log. */
export class Reports implements LogEvents {
  durableEnd = -1
  generation = -1
  calls = 0
  error: IoError | null = null
  rot: string | null = null

  durable(end: number, generation: number): void {
    this.durableEnd = end
    this.generation = generation
    this.calls++
  }
  failed(error: IoError): void {
    this.error = error
  }
  quarantined(reason: string): void {
    this.rot = reason
  }
}

export interface BatchShape {
  readonly at: number
  readonly records?: number
  readonly bytes?: number
  readonly epoch?: number
  readonly timestamp?: number
  readonly codec?: Codec
}

/** Encodes a batch as a leader appends it. */
export function batchAt({
  at,
  records = 1,
  bytes = 100,
  epoch = 0,
  timestamp = 1_700_000_000_000,
  codec = 'none',
}: BatchShape): Uint8Array {
  const value = new Uint8Array(Math.max(1, Math.floor(bytes / records)))
  for (let i = 0; i < Math.min(256, value.length); i++) value[i] = (at * 31 + i * 7 + epoch) & 0xff
  // Fill the rest of the value by repeating its first 256 bytes.
  for (let filled = 256; filled < value.length; filled *= 2) value.copyWithin(filled, 0, filled)
  const list = Array.from({ length: records }, (_, i) => ({
    timestamp: timestamp < 0 ? -1 : timestamp + i,
    key: null,
    value,
  }))
  const batch = encodeBatch(list, { codec })
  setBaseOffset(batch, 0, at)
  setLeaderEpoch(batch, 0, epoch)
  return batch
}

export interface Opened {
  readonly world: SimWorld
  readonly directory: LogDirectory
  readonly found: OpenedLogs
}

export function directoryOf(world: SimWorld, options: Partial<LogDirectoryOptions> = {}): LogDirectory {
  return openLogDirectory(world, {
    path: '/data',
    directoryId: TOPIC_ID,
    flushMode: 'fsync',
    reserveBytes: 1 << 20,
    ...options,
  })
}

export function openDirectory(world: SimWorld, options: Partial<LogDirectoryOptions> = {}): Opened {
  const directory = directoryOf(world, options)
  const found = world.awaitCall<OpenedLogs>((done) => directory.open(done))
  return { world, directory, found }
}

export function createLog(
  { world, directory }: Opened,
  config: LogConfig = SMALL,
  startOffset = 0,
): { log: PartitionLog; reports: Reports } {
  const reports = new Reports()
  const request = { topic: 'topic', topicId: TOPIC_ID, partition: 0, config, startOffset, events: reports }
  return { log: world.awaitCall<PartitionLog>((done) => directory.create(request, done)), reports }
}

/** Reads from a log, running the simulation until the read completes. */
export function readLog(
  world: SimWorld,
  log: PartitionLog,
  from: number,
  maxBytes = 1 << 20,
  below = Number.MAX_SAFE_INTEGER,
): LogSlice {
  let late: LogSlice | undefined
  const slice = world.awaitCall<LogSlice>((done) => {
    late = log.read(from, maxBytes, below, done) ?? undefined
    if (late !== undefined) done(null, late)
  })
  return slice
}

/** Reads all batches from an offset on, using several reads. */
// oxlint-disable-next-line max-params -- a log and two options that few tests need.
export function readAll(world: SimWorld, log: PartitionLog, maxBytes = 1500, first = log.logStart): Uint8Array[] {
  const batches: Uint8Array[] = []
  for (let from = first; from < log.endOffset;) {
    const slice = readLog(world, log, from, maxBytes)
    if (slice.bytes === 0) break
    for (const part of slice.parts) batches.push(...splitBatches(part))
    from = slice.nextOffset
  }
  return batches
}

export function offsetsOf(batches: readonly Uint8Array[]): number[] {
  return batches.map((batch) => baseOffset(batch, 0))
}
