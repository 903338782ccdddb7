import { sizeText, speedText } from '@millrace/base'
import { BAR_STYLE } from '../../harness/report/bar-style.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'

/** Between the brokers and the bucket. */
export interface Traffic {
  readonly requests: number
  readonly bytes: number
}

/** From the producer's call to the consumer, at the end of the log. */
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
  /** Whether its digests are those of the acknowledged records. */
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

/** The tables of the manual. */
export function report({ written, idle, replays }: Results): string {
  const times = ({ medianMs, p99Ms, records }: Latency): string[] => [msText(medianMs), msText(p99Ms), String(records)]
  const perGb = ({ bytes, traffic }: Transfer): string[] => [
    ((1e9 * traffic.requests) / bytes).toFixed(0),
    sizeText((1e9 * traffic.bytes) / bytes),
  ]
  const speeds = replays.map((one) => [
    nameOf(one),
    one.isEqual ? 'equal' : 'DIFFERENT',
    speedText(speedOf(one)),
    ...times(one.latency),
  ])
  const reads = replays
    .filter(({ source }) => source === 'bucket')
    .map((one) => [`Read by ${one.client}`, ...perGb(one)])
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

const NAME_WIDTH = 220
const PANEL_WIDTH = 270
const BAR_WIDTH = 190
const ROW_HEIGHT = 22

/** Draws the speed of each replay beside the latency at the end of the log, as SVG. */
export function picture({ idle, replays }: Results): string {
  const topOf = (row: number): number => 32 + row * ROW_HEIGHT
  const panels = [
    { title: 'Replay speed', text: speedText, values: [0, ...replays.map(speedOf)] },
    {
      title: 'Median latency at the end of the log',
      text: msText,
      values: [idle.medianMs, ...replays.map(({ latency }) => latency.medianMs)],
    },
    {
      title: 'p99 latency',
      text: msText,
      values: [idle.p99Ms, ...replays.map(({ latency }) => latency.p99Ms)],
    },
  ]
  const names = ['No replay', ...replays.map(nameOf)].map(
    (name, row) => `<text x="${NAME_WIDTH - 10}" y="${topOf(row) + 11}" text-anchor="end">${name}</text>`,
  )
  const bars = panels.flatMap(({ title, text, values }, at) => {
    const left = NAME_WIDTH + at * PANEL_WIDTH
    const rows = values.flatMap((value, row) => {
      if (value === 0) return []
      const width = Math.ceil((BAR_WIDTH * value) / Math.max(...values))
      const color = replays[row - 1]?.source === 'bucket' ? 'bar own' : 'bar'
      return `<rect class="${color}" x="${left}" y="${topOf(row)}" width="${width}" height="13" rx="2"/><text class="small" x="${left + width + 6}" y="${topOf(row) + 11}">${text(value)}</text>`
    })
    return [`<text class="title" x="${left}" y="18">${title}</text>`, ...rows]
  })
  const [width, height] = [NAME_WIDTH + panels.length * PANEL_WIDTH, topOf(names.length)]
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">`,
    `<title>Replays from the disk and from the bucket</title>\n<style>${BAR_STYLE}\n</style>`,
    ...names,
    ...bars,
    '</svg>\n',
  ].join('\n')
}
