import { BROKER_KEYS } from './broker-keys.ts'
import type { Properties } from './config-key.ts'
import { parseInteger } from './value-rules.ts'

/** Two valid broker settings that contradict each other. */
export interface ConfigConflict {
  /** The conflicting keys. The first is always explicitly set, so the error can point to its line. */
  readonly keys: readonly [string, string]
  readonly message: string
}

interface Pair {
  readonly lesser: string
  readonly greater: string
  readonly orEqual: boolean
  /**
   * Whether the default of one setting in the pair adapts to the value of the other. If so, the two can conflict only
   * when both are set explicitly.
   */
  readonly defaultAdapts: boolean
}

const GROUP_TIMES = ['heartbeat.interval.ms', 'session.timeout.ms', 'assignment.interval.ms']

/** The combinations that Kafka rejects. */
const PAIRS: readonly Pair[] = [
  ...['group.consumer', 'group.share', 'group.streams'].flatMap((group) => [
    ...GROUP_TIMES.flatMap((time) => [
      atMost(`${group}.min.${time}`, `${group}.max.${time}`),
      atMost(`${group}.min.${time}`, `${group}.${time}`),
      atMost(`${group}.${time}`, `${group}.max.${time}`),
    ]),
    {
      ...atMost(`${group}.heartbeat.interval.ms`, `${group}.session.timeout.ms`),
      orEqual: false,
      defaultAdapts: false,
    },
  ]),
  {
    ...atMost('connection.failed.authentication.delay.ms', 'connections.max.idle.ms'),
    orEqual: false,
    defaultAdapts: false,
  },
  { ...atMost('replica.fetch.wait.max.ms', 'replica.lag.time.max.ms'), defaultAdapts: false },
  { ...atMost('replica.fetch.wait.max.ms', 'replica.socket.timeout.ms'), defaultAdapts: false },
  atMost('socket.request.max.bytes', 'queued.max.request.bytes'),
]

/** For these settings, any value at or below the given number means "no limit", and never causes a conflict. */
const NO_LIMIT: Readonly<Record<string, number>> = { 'connections.max.idle.ms': -1, 'queued.max.request.bytes': 0 }

function atMost(lesser: string, greater: string): Pair {
  return { lesser, greater, orEqual: true, defaultAdapts: true }
}

/** Finds contradictions between broker settings. Invalid values are ignored. */
export function brokerConfigConflicts(properties: Properties): readonly ConfigConflict[] {
  return [...accessConflicts(properties), ...rangeConflicts(properties)]
}

const authorizer = 'authorizer.class.name'
const superUsers = 'super.users'
const everyone = 'allow.everyone.if.no.acl.found'

/** Finds settings that would make a node less secure than intended, or lock everyone out. */
function accessConflicts(properties: Properties): readonly ConfigConflict[] {
  const textSetting = (name: string): string => (properties.get(name) ?? '').trim().toLowerCase()
  if (textSetting(authorizer) === '') {
    const restricting = [
      textSetting(superUsers) === '' ? [] : superUsers,
      textSetting(everyone) === 'false' ? everyone : [],
    ].flat()
    return restricting.map((key) => ({
      keys: [key, authorizer],
      message: `${key} requires ${authorizer}, because all operations are allowed without an authorizer; remove ${key} if that is intended`,
    }))
  }
  if (textSetting(superUsers) !== '' || textSetting(everyone) === 'true') return []
  const message = `${authorizer} requires ${superUsers}, because no one else could create the first ACLs`
  return [{ keys: [authorizer, superUsers], message }]
}

function rangeConflicts(properties: Properties): readonly ConfigConflict[] {
  return PAIRS.flatMap(({ lesser, greater, orEqual, defaultAdapts }) => {
    const [first, second] = [greater, lesser].filter((name) => properties.has(name))
    if (first === undefined || (defaultAdapts && second === undefined)) return []
    const [less, more] = [numberSetting(properties, lesser), numberSetting(properties, greater)]
    if (Number.isNaN(less + more) || more <= (NO_LIMIT[greater] ?? -Infinity)) return []
    if (orEqual ? less <= more : less < more) return []
    const keys = [first, first === greater ? lesser : greater] as const
    return {
      keys,
      message: `${lesser} (${less}) must ${orEqual ? 'not be more' : 'be less'} than ${greater} (${more})`,
    }
  })
}

function numberSetting(properties: Properties, name: string): number {
  const key = BROKER_KEYS.get(name)
  const value = properties.get(name)
  if (value === undefined) return parseInteger(key?.default ?? '')
  return key?.problem(value) === null ? parseInteger(value) : Number.NaN
}
