import { parseDuration } from '@millrace/base'
import type { NewOffset } from '@millrace/client'
import { UsageError } from '../../failure.ts'
import { parseTimeArgument, TIME_FORMS } from '../../times.ts'
import { readOffsets } from './offsets-file.ts'

/** The position to reset a group to: a named position such as `earliest`, a time, or an offset for each partition. */
export type Target =
  | { readonly kind: 'earliest' | 'latest' | 'current' }
  | { readonly kind: 'offset' | 'shift'; readonly by: number }
  | { readonly kind: 'time'; readonly timestamp: number }
  | { readonly kind: 'plan'; readonly offsets: readonly NewOffset[] }

/**
 * The partitions to reset: all that have a committed offset, or those of the given topics. A null `partitions` selects
 * the whole topic.
 */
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
export function parseTarget(options: TargetOptions, groupId: string, nowMs: number): Target {
  const { toEarliest, toLatest, toCurrent, toOffset, shiftBy, byDuration, toDatetime, fromFile } = options
  const targets: Target[] = []
  if (toEarliest === true) targets.push({ kind: 'earliest' })
  if (toLatest === true) targets.push({ kind: 'latest' })
  if (toCurrent === true) targets.push({ kind: 'current' })
  if (toOffset !== undefined) targets.push({ kind: 'offset', by: toOffset })
  if (shiftBy !== undefined) targets.push({ kind: 'shift', by: shiftBy })
  if (byDuration !== undefined) targets.push({ kind: 'time', timestamp: timeAgo(byDuration, nowMs) })
  if (toDatetime !== undefined) targets.push({ kind: 'time', timestamp: timeAt(toDatetime) })
  if (fromFile !== undefined) targets.push({ kind: 'plan', offsets: readOffsets(fromFile, groupId) })
  const [target] = targets
  if (target === undefined) throw new UsageError('No new offset was given.', `Use one of ${TARGETS}.`)
  if (targets.length > 1) throw new UsageError('More than one new offset was given.', `Use only one of ${TARGETS}.`)
  return target
}

function timeAgo(text: string, nowMs: number): number {
  const duration = parseDuration(text)
  if (Number.isNaN(duration))
    throw new UsageError(
      `--by-duration: "${text}" is not a duration`,
      'Use a form such as 1d, 30m, PT30M or P1DT2H30M.',
    )
  return Math.max(0, nowMs - duration)
}

function timeAt(text: string): number {
  const timestamp = parseTimeArgument(text)
  if (!(timestamp >= 0))
    throw new UsageError(
      `--to-datetime: "${text}" is not a valid time after 1970`,
      `Use ${TIME_FORMS}. A time without a zone is local time.`,
    )
  return timestamp
}

/**
 * Returns the partitions that the options select, or null with `--from-file`, where the file determines the partitions.
 * Throws `UsageError` for invalid options.
 */
export function parseScope({ allTopics, topic }: ScopeOptions, target: Target): Scope | null {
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

/** Parses `orders` or `orders:0,1`. Throws `UsageError` for invalid input. */
export function topicScope(text: string): { topic: string; partitions: readonly number[] | null } {
  const match = /^([^:]+)(?::(\d{1,9}(?:,\d{1,9})*))?$/.exec(text)
  if (match === null)
    throw new UsageError(`--topic: "${text}" is not a topic with partitions`, 'Use NAME, or NAME:0,1.')
  return { topic: match[1] as string, partitions: match[2]?.split(',').map(Number) ?? null }
}
