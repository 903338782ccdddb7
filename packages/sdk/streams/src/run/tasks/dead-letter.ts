import { MillraceError } from '@millrace/base'
import type { RecordHeader } from '@millrace/client'
import { extendedJson } from '../../json/extended-json.ts'
import type { StepError } from '../../task/step-error.ts'
import {
  rejectionReason,
  timeRefusal,
  toTimestamp,
  type TopicLimits,
  type RecordContent,
} from '../../task/topic-limits.ts'

export interface DeadLetterTopic {
  readonly topic: string
  readonly limits: TopicLimits
  readonly now: number
  /** The headers with which the record can be sent back, or null if it cannot be. Default: its own. */
  readonly sentBackWith?: readonly RecordHeader[] | null | undefined
  /** Where to send back the result of a window or timer, which has no input record. */
  readonly origin?: { readonly topic: string; readonly partition: number } | undefined
  /** The topics whose keys such a result has. An erasure from one of them finds it by these. */
  readonly keyTopics?: readonly string[]
}

/**
 * The lengths to which the error message is cut, in turn, until a dead letter fits its topic. Error messages can be
 * long, because they may quote the whole record.
 */
const MESSAGE_LENGTHS = [2000, 200, 0]

/**
 * Builds the dead letter for a failed record, with the step and the error in its headers. `isChanged` is true if the
 * record had to be altered to fit the dead letter topic's limits. Throws `MillraceError` CONFIG_INVALID if the topic
 * would not even accept a minimal dead letter with just the record's topic, partition and offset.
 */
export function deadLetter(
  error: StepError,
  { topic, limits, now, sentBackWith, origin, keyTopics = [] }: DeadLetterTopic,
): { readonly record: RecordContent; readonly isChanged: boolean } {
  const { step, message, input } = error
  const { key, value, headers: own, timestamp: time } = input ?? buildContent(error, now)
  const headers = sentBackWith ?? own
  const refusal =
    sentBackWith === null && input !== null
      ? { missing: 'the way back, because the record has had some of its effects' }
      : {}
  const hasTime = timeRefusal(limits, time, now) === null
  const timestamp = hasTime ? toTimestamp(time) : now
  const position =
    input === null ? { ...origin } : { topic: input.topic, partition: input.partition, offset: input.offset }
  const details = (text: string): RecordHeader[] => [
    ...buildHeaders({ step, error: text, ...position, ...(hasTime ? {} : { timestamp: time }) }),
    ...keyTopics.flatMap((name) => buildHeaders({ 'key-topic': name })),
  ]
  // A compacted topic rejects records without a key. Build a fallback key from the record's topic, partition and
  // offset, so that compaction does not remove other dead letters.
  const ownKey = limits.isCompacted
    ? Buffer.from(Object.values(input === null ? [step, time] : position).join('-'))
    : null
  const whole = {
    key: key ?? ownKey,
    value,
    timestamp,
    headers: [...headers, ...details(message), ...buildHeaders(refusal)],
  }
  const problem = rejectionReason(limits, whole, now)
  if (problem === null) return { record: whole, isChanged: !hasTime || whole.key !== key }
  const missing = buildHeaders({ missing: `the record ${problem}` })
  const record = [
    ...MESSAGE_LENGTHS.slice(0, -1).map((maxLength) => ({
      ...whole,
      headers: [...headers, ...details(message.slice(0, maxLength)), ...buildHeaders(refusal)],
    })),
    // The rows for the steps that failed can be what does not fit.
    ...(headers.length > own.length
      ? [{ ...whole, headers: [...own, ...details(message.slice(0, 200)), ...missing] }]
      : []),
    ...MESSAGE_LENGTHS.map((maxLength) => ({
      key: ownKey,
      value: null,
      timestamp,
      headers: [...details(message.slice(0, maxLength)), ...missing],
    })),
  ].find((candidate) => rejectionReason(limits, candidate, now) === null)
  if (record !== undefined) return { record, isChanged: true }
  throw new MillraceError('CONFIG_INVALID', `The dead letter topic ${topic} accepts no records: this one ${problem}.`, {
    fix: 'Change that setting of the topic.',
    cause: error,
  })
}

/** Builds the content of a dead letter for a window or timer, which has no input record to copy. */
function buildContent({ record }: StepError, now: number): RecordContent {
  const { key = null, value = null, headers = [], timestamp = now } = record ?? {}
  return { key: typeof key === 'string' ? Buffer.from(key) : asJson(key), value: asJson(value), headers, timestamp }
}

function asJson(value: unknown): Uint8Array | null {
  try {
    return value === null ? null : extendedJson.encode(value)
  } catch {
    // The value cannot be encoded, which may be why the record failed in the first place.
    return null
  }
}

function buildHeaders(details: Readonly<Record<string, string | number>>): RecordHeader[] {
  return Object.entries(details).map(([name, text]) => ({ key: `millrace-${name}`, value: Buffer.from(`${text}`) }))
}
