import type { Recorder } from '../../harness/report/benchmark.ts'

/** The traffic between the brokers and the bucket. */
export interface Traffic {
  readonly requests: number
  readonly bytes: number
}

/** The end-to-end latency: the time from sending a record until a consumer at the end of the log receives it. */
export interface Latency {
  readonly records: number
  readonly medianMs: number
  readonly p99Ms: number
}

interface Transfer {
  readonly bytes: number
  readonly seconds: number
  readonly traffic: Traffic
}

export interface ReplayResult extends Transfer {
  readonly client: string
  readonly source: 'disk' | 'bucket'
  /** Whether the replayed records have the same digests as the acknowledged records. */
  readonly isEqual: boolean
  readonly latency: Latency
}

export interface Results {
  readonly written: Transfer &
    Readonly<Record<'segmentBytes' | 'peakLocalBytes' | 'finalLocalBytes' | 'deletes', number>>
  readonly idle: Latency
  readonly replays: readonly ReplayResult[]
}

export function recordResults({ written, idle, replays }: Results, addReplay: Recorder, addTraffic: Recorder): void {
  const addPerGb = (row: string, { bytes, traffic }: Transfer): void => {
    addTraffic(row, 'S3 requests', (1e9 * traffic.requests) / bytes)
    addTraffic(row, 'Transferred', traffic.bytes / bytes, 'GB')
  }
  addPerGb('Written', written)
  addReplay('None', 'p99 latency', idle.p99Ms, 'ms')
  for (const replay of replays) {
    const row = `${replay.client}, from the ${replay.source}`
    addReplay(row, 'p99 latency', replay.latency.p99Ms, 'ms')
    addReplay(row, 'Speed', replay.bytes / replay.seconds / 1e6, 'MB/s')
    if (replay.source === 'bucket') addPerGb(`Read by ${replay.client}`, replay)
  }
}
