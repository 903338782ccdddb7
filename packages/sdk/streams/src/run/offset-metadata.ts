import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { NewOffset } from '@millrace/client'
import type { ChannelTimes } from '../task/event-time.ts'
import type { Lives } from './lives.ts'

/** What the metadata of an offset contains besides the watermarks. Earlier versions ignore it. */
export interface About {
  /** The topic ID. An offset is meaningless in a recreated topic. */
  readonly id?: string | undefined
  /** When it was committed, in milliseconds since 1970. */
  readonly at?: number
  readonly lives?: Lives | undefined
  /** Whether the table must still be compared with the topic. */
  readonly isUnchecked?: true
  /** The application version. */
  readonly version?: number | undefined
  /** The offset itself, because a tool may set another one and keep the metadata. */
  readonly offset?: number
  /** Identifies the changelogs that the records of the topic reach. */
  readonly changelogs?: ChangelogHashes | undefined
}

/** A hash of the names of some steps, and one of the ids of their changelogs. */
export type ChangelogHashes = readonly [steps: string, ids: string]

/** The watermarks of the sources that read a topic. */
type SourceTimes = readonly (readonly [source: string, times: ChannelTimes])[]

/** No source has these names. */
const ABOUT = '@'
const SHORT = '@short'

/** The default of `offset.metadata.max.bytes`. */
const MAX_METADATA = 4096

/** It is compressed, because it must be shorter than 4096 bytes for hundreds of tasks that write to a repartition topic. */
export function metadataOf(own: SourceTimes, about: About): string {
  // Earlier versions can read only the first form, which hundreds of partitions may make too long.
  const forms = [
    () => own,
    () => own.map(([name, all]) => [SHORT, [name, shortTimes(all)]]),
    // The watermark suffices to detect late records. The upstream tasks will report the rest.
    () => own.map(([name, { '': reached }]) => [name, reached === undefined ? {} : { '': reached }]),
  ]
  let metadata = ''
  for (const form of forms) {
    metadata = deflateRawSync(JSON.stringify([...form(), [ABOUT, about]])).toString('base64')
    if (metadata.length <= MAX_METADATA) break
  }
  return metadata
}

export function timesIn(committed: NewOffset): SourceTimes {
  return decodeMetadata(committed).filter(([name]) => name !== ABOUT) as SourceTimes
}

export function aboutIn(committed: NewOffset): About {
  const [, about = {}] = decodeMetadata(committed).find(([name]) => name === ABOUT) ?? []
  return about
}

/** Whether the offset was set manually, and no task has committed one since. */
export function wasSet(committed: NewOffset): boolean {
  return decodeMetadata(committed).length === 0 || (aboutIn(committed).offset ?? committed.offset) !== committed.offset
}

/** The newest application version that has committed offsets of these topics. Infinity if the group's offsets do not record it. */
export function lastVersionAtWork(all: readonly NewOffset[], topics: readonly string[]): number {
  const committed = all.filter(({ topic }) => topics.includes(topic))
  if (committed.length === 0 || committed.some(wasSet)) return Infinity
  return committed.reduce((last, one) => Math.max(last, aboutIn(one).version ?? 0), 0)
}

/** Delta-encodes timestamps that are close together: the first one, and then the name, the watermark and the idle start of each channel. */
type ShortTimes = readonly [first: number, channels: readonly (string | number | null)[]]

function shortTimes(times: ChannelTimes): ShortTimes {
  const all = Object.entries(times)
  const first = Math.min(...all.flatMap(([, [time]]) => time ?? []))
  const base = Number.isFinite(first) ? first : 0
  const channels = all.flatMap(([name, [time, idleFrom]]) => [
    name,
    time === null ? null : time - base,
    idleFrom === null ? null : idleFrom - (time ?? base),
  ])
  return [base, channels]
}

function longTimes([base, channels]: ShortTimes): ChannelTimes {
  const times: Record<string, readonly [number | null, number | null]> = {}
  for (let at = 0; at < channels.length; at += 3) {
    const [name, since, silence] = channels.slice(at, at + 3) as [string, number | null, number | null]
    const time = since === null ? null : base + since
    times[name] = [time, silence === null ? null : (time ?? base) + silence]
  }
  return times
}

function decodeMetadata({ metadata = '' }: NewOffset): [source: string, times: ChannelTimes | About][] {
  if (metadata === '') return []
  try {
    const entries = JSON.parse(inflateRawSync(Buffer.from(metadata, 'base64')).toString()) as [string, unknown][]
    return entries.map(([name, value]) => {
      if (name !== SHORT) return [name, value as ChannelTimes | About]
      const [source, short] = value as readonly [string, ShortTimes]
      return [source, longTimes(short)]
    })
  } catch {
    return []
  }
}
