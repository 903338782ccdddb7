import { topicNameProblem } from '@millrace/base'
import { BROKER_KEYS } from './broker-keys.ts'
import type { ConfigKey } from './config-key.ts'
import { boolean, int, oneOf, type ValueRule } from './value-rules.ts'

/** Where a share group starts to read a topic. */
export type ShareOffsetReset = 'earliest' | 'latest' | { readonly byDurationMs: number }

const BY_DURATION =
  /^by_duration:P(?=.)(?:(\d{1,9})D)?(?:T(?=.)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,12}(?:\.\d{1,9})?)S)?)?$/i
/** The milliseconds in each unit of {@link BY_DURATION}. */
const UNITS_MS = [86_400_000, 3_600_000, 60_000, 1000]

/** Parses the value of `share.auto.offset.reset`; returns null if it is invalid. */
export function parseOffsetReset(value: string): ShareOffsetReset | null {
  const text = value.trim()
  if (text === 'earliest' || text === 'latest') return text
  const parts = BY_DURATION.exec(text)
  if (parts === null) return null
  return { byDurationMs: Math.round(UNITS_MS.reduce((sum, unit, i) => sum + unit * Number(parts[i + 1] ?? 0), 0)) }
}

const offsetReset: ValueRule = {
  type: 'string',
  problem: (value) =>
    parseOffsetReset(value) === null
      ? 'must be earliest, latest, or by_duration: followed by an ISO 8601 duration, such as by_duration:PT1H'
      : null,
}

const deadLetterTopic: ValueRule = {
  type: 'string',
  problem(value) {
    const name = value.trim()
    if (name.startsWith('__')) return 'must not begin with "__", which is reserved for internal topics'
    return name === '' ? null : topicNameProblem(name)
  },
}

/** All settings of a group, by name, in alphabetical order. */
export const GROUP_KEYS: ReadonlyMap<string, ConfigKey> = new Map(
  [
    overrideKey('consumer.assignment.interval.ms', 0),
    overrideKey('consumer.heartbeat.interval.ms', 1),
    overrideKey('consumer.session.timeout.ms', 1),
    groupOnlyKey(
      'errors.deadletterqueue.copy.record.enable',
      boolean,
      'true',
      'Whether a dead letter of a share group contains the key and value of the original record. Otherwise it has only the headers that identify that record.',
    ),
    groupOnlyKey(
      'errors.deadletterqueue.topic.name',
      deadLetterTopic,
      '',
      'The dead letter topic of a share group, which receives the records that were rejected or reached the delivery count limit. Requires share.version=2, and errors.deadletterqueue.group.enable=true on that topic. Empty means none.',
    ),
    overrideKey('share.assignment.interval.ms', 0),
    groupOnlyKey(
      'share.auto.offset.reset',
      offsetReset,
      'latest',
      'Where a share group starts in a topic that it has not read before: earliest, latest, or by_duration: followed by an ISO 8601 duration, such as by_duration:PT1H.',
    ),
    overrideKey('share.delivery.count.limit', 2),
    overrideKey('share.heartbeat.interval.ms', 1),
    groupOnlyKey(
      'share.isolation.level',
      oneOf('read_committed', 'read_uncommitted'),
      'read_uncommitted',
      'Whether a share group receives only committed transactional records (read_committed), or also those of open and aborted transactions (read_uncommitted).',
    ),
    overrideKey('share.partition.max.record.locks', 100),
    overrideKey('share.record.lock.duration.ms', 1000),
    groupOnlyKey(
      'share.renew.acknowledge.enable',
      boolean,
      'true',
      'Whether members of a share group may renew the locks on their records.',
    ),
    overrideKey('share.session.timeout.ms', 1),
  ].map((key) => [key.name, key]),
)

/** A setting that only groups have. */
function groupOnlyKey(
  name: string,
  { type, problem }: ValueRule,
  fallback: string | null,
  documentation: string,
): ConfigKey {
  return {
    name,
    type,
    default: fallback,
    documentation,
    scope: 'group',
    effect: 'yes',
    dynamic: true,
    brokerKeys: [],
    problem,
  }
}

/** Declares a numeric group setting that overrides the corresponding broker setting, within the broker's bounds. */
function overrideKey(name: string, min: number): ConfigKey {
  const ofAll = BROKER_KEYS.get(`group.${name}`) as ConfigKey
  return {
    ...groupOnlyKey(name, int({ min }), ofAll.default, ofAll.documentation),
    effect: ofAll.effect,
    brokerKeys: [{ name: ofAll.name, factor: 1 }],
  }
}
