import { durationIn } from '@millrace/base'
import type { NewOffset, TopicPartition } from '@millrace/client'
import { UsageError } from '../failure.ts'
import { readText } from '../text-encoding.ts'
import { givenTime } from '../times.ts'
import { shown } from '../output.ts'

/** The new position of a group: a position that every partition has, a time, or an offset for each partition. */
export type Target =
  | { readonly kind: 'earliest' | 'latest' | 'current' }
  | { readonly kind: 'offset' | 'shift'; readonly by: number }
  | { readonly kind: 'time'; readonly timestamp: number }
  | { readonly kind: 'plan'; readonly offsets: readonly NewOffset[] }

/** The partitions to reset: all with a committed offset, or those of the given topics. `partitions` null: all of the topic. */
export type Scope = 'committed' | readonly { readonly topic: string; readonly partitions: readonly number[] | null }[]

/** The options that set the new position. */
export interface TargetOptions {
  readonly toEarliest?: boolean
  readonly toLatest?: boolean
  readonly toCurrent?: boolean
  readonly toOffset?: number
  readonly shiftBy?: number
  readonly byDuration?: string
  readonly toDatetime?: string
  readonly fromFile?: string
}

/** The options that select partitions. */
export interface ScopeOptions {
  readonly allTopics?: boolean
  readonly topic?: readonly string[]
}

const TARGETS =
  '--to-earliest, --to-latest, --to-current, --to-offset N, --shift-by N, --by-duration PT1H, --to-datetime 2026-01-31T12:00:00Z or --from-file FILE'

/** Returns the new position from the options. Throws `UsageError` unless there is exactly one. */
export function targetOf(options: TargetOptions, groupId: string, nowMs: number): Target {
  const { toEarliest, toLatest, toCurrent, toOffset, shiftBy, byDuration, toDatetime, fromFile } = options
  const targets: Target[] = []
  if (toEarliest === true) targets.push({ kind: 'earliest' })
  if (toLatest === true) targets.push({ kind: 'latest' })
  if (toCurrent === true) targets.push({ kind: 'current' })
  if (toOffset !== undefined) targets.push({ kind: 'offset', by: toOffset })
  if (shiftBy !== undefined) targets.push({ kind: 'shift', by: shiftBy })
  if (byDuration !== undefined) targets.push({ kind: 'time', timestamp: timeAgo(byDuration, nowMs) })
  if (toDatetime !== undefined) targets.push({ kind: 'time', timestamp: timeAt(toDatetime) })
  if (fromFile !== undefined) targets.push({ kind: 'plan', offsets: planOf(fromFile, groupId) })
  const [target] = targets
  if (target === undefined) throw new UsageError('No new offset was given.', `Use one of ${TARGETS}.`)
  if (targets.length > 1) throw new UsageError('More than one new offset was given.', `Use only one of ${TARGETS}.`)
  return target
}

function timeAgo(text: string, nowMs: number): number {
  const duration = durationIn(text)
  if (Number.isNaN(duration))
    throw new UsageError(
      `--by-duration: "${text}" is not a duration`,
      'Use a form such as 1d, 30m, PT30M or P1DT2H30M.',
    )
  return Math.max(0, nowMs - duration)
}

function timeAt(text: string): number {
  const timestamp = /^\d+$/.test(text) ? Number.NaN : givenTime(text)
  if (!(timestamp >= 0))
    throw new UsageError(
      `--to-datetime: "${text}" is not a valid time after 1970`,
      'Use a form such as 2026-01-31T12:00:00Z or 2026-01-31T12:00:00+02:00. A time without a zone is local time.',
    )
  return timestamp
}

/** Returns the selected partitions; null if a file lists them. Throws `UsageError`. */
export function scopeOf({ allTopics, topic }: ScopeOptions, target: Target): Scope | null {
  const given = topic ?? []
  if (target.kind === 'plan') {
    if (allTopics === true || given.length > 0)
      throw new UsageError(
        '--from-file cannot be combined with --all-topics or --topic.',
        'The file lists the partitions.',
      )
    return null
  }
  if (allTopics === true && given.length > 0)
    throw new UsageError('--all-topics and --topic cannot be combined.', 'Use one of them.')
  if (allTopics !== true && given.length === 0)
    throw new UsageError(
      'No topic was given.',
      'Use --topic NAME or --topic NAME:0,1, which may be repeated, or --all-topics for all that have committed offsets.',
    )
  return allTopics === true ? 'committed' : given.map(topicScope)
}

/** `orders`, or `orders:0,1`. Throws `UsageError`. */
export function topicScope(text: string): { topic: string; partitions: readonly number[] | null } {
  const match = /^([^:]+)(?::(\d{1,9}(?:,\d{1,9})*))?$/.exec(text)
  if (match === null)
    throw new UsageError(`--topic: "${text}" is not a topic with partitions`, 'Use NAME, or NAME:0,1.')
  return { topic: match[1] as string, partitions: match[2]?.split(',').map(Number) ?? null }
}

/** Reads the offsets of this group from a file with lines `topic,partition,offset` or `group,topic,partition,offset`. */
function planOf(file: string, groupId: string): readonly NewOffset[] {
  const plan = new Map<string, NewOffset & TopicPartition>()
  let hasGroups: boolean | null = null
  for (const [at, line] of readLines(file).entries()) {
    if (line.trim() === '') continue
    const place = `--from-file: line ${at + 1} of ${file}`
    const entry = entryOf(line)
    // A mixed file has a number such as 1,234 without quotation marks, which would look like a line of another group.
    if (entry === null || (hasGroups !== null && hasGroups !== (entry.group !== null)))
      throw new UsageError(
        `${place} has the wrong format: "${line.slice(0, 100)}"`,
        'Use the form topic,partition,offset in every line, or group,topic,partition,offset.',
      )
    const { group, topic, partition, offset } = entry
    hasGroups = group !== null
    if (group !== null && group !== groupId) continue
    const key = `${topic}/${partition}`
    if (plan.has(key))
      throw new UsageError(
        `${place} repeats topic ${topic} partition ${partition}`,
        'Give one offset for each partition.',
      )
    plan.set(key, { topic, partition, offset })
  }
  if (plan.size === 0)
    throw new UsageError(
      `--from-file: ${file} has no line for group ${shown(groupId)}`,
      'Check the first column, which has the group.',
    )
  return [...plan.values()]
}

/** Reads a line of a CSV file; null if it has another format. */
function entryOf(line: string): (NewOffset & { readonly group: string | null }) | null {
  const fields = [...`,${line}`.matchAll(/,(?:\s*"((?:[^"]|"")*)"\s*(?=,|$)|([^,]*))/g)].map(
    ([, quoted, plain = '']) => quoted?.replaceAll('""', '"') ?? plain,
  )
  const [topic = '', partition = '', offset = ''] = fields.slice(-3).map((field) => field.trim())
  const place = { topic, partition: integerIn(partition), offset: integerIn(offset) }
  if (topic === '' || fields.length < 3 || Number.isNaN(place.partition + place.offset)) return null
  // The id of a group may have commas, also without quotation marks.
  return { ...place, group: fields.length === 3 ? null : fields.slice(0, -3).join(',') }
}

/** Spreadsheets write 1234 as "1,234". */
function integerIn(text: string): number {
  return /^(\d{1,15}|\d{1,3}(,\d{3}){1,4})$/.test(text) ? Number(text.replaceAll(',', '')) : Number.NaN
}

function readLines(file: string): readonly string[] {
  try {
    return readText(file).split(/\r?\n/)
  } catch (error) {
    throw new UsageError(`--from-file: ${(error as Error).message}`, 'Specify a readable file.')
  }
}
