import { sizeText, speedText } from '@millrace/base'
import { markdownTable } from '../../harness/report/markdown-table.ts'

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

const nameOf = ({ client, source }: ReplayResult): string => `${client} from the ${source}`
const speedOf = ({ bytes, seconds }: Transfer): number => bytes / seconds
const msText = (ms: number): string => `${ms.toFixed(1)} ms`

/** Formats the results as the tables shown in the manual. */
export function report({ written, idle, replays }: Results): string {
  const times = ({ medianMs, p99Ms, records }: Latency): string[] => [msText(medianMs), msText(p99Ms), String(records)]
  const perGb = ({ bytes, traffic }: Transfer): string[] => [
    ((1e9 * traffic.requests) / bytes).toFixed(0),
    sizeText((1e9 * traffic.bytes) / bytes),
  ]
  const speeds = replays.map((replay) => [
    nameOf(replay),
    replay.isEqual ? 'equal' : 'DIFFERENT',
    speedText(speedOf(replay)),
    ...times(replay.latency),
  ])
  const reads = replays
    .filter(({ source }) => source === 'bucket')
    .map((replay) => [`Read by ${replay.client}`, ...perGb(replay)])
  return [
    `Wrote ${sizeText(written.bytes)} at ${speedText(speedOf(written))}, in segments of ${sizeText(written.segmentBytes)}.`,
    `The topic took at most ${sizeText(written.peakLocalBytes)} of a broker's disk, and ${sizeText(written.finalLocalBytes)} in the end.`,
    markdownTable(
      ['Replay', 'Digests', 'Speed', 'Tail median', 'Tail p99', 'Samples'],
      [['None', '', '', ...times(idle)], ...speeds],
    ),
    markdownTable(['Per GB', 'S3 requests', 'Transferred'], [['Written', ...perGb(written)], ...reads]),
    `${written.deletes} of the ${written.traffic.requests} requests while writing were DELETEs.`,
  ].join('\n\n')
}
