import { argument, ErrorCode, isObject } from '@millrace/base'
import type { RecordFormats } from '@millrace/client'
import { APIS } from '@millrace/protocol'
import type { ReadOptions, StableOptions, WaitOptions } from './cluster-states.ts'
import { SERVICES } from './imitation/services.ts'
import { durationMs } from './test-clock.ts'
import type { Delays, FailureOptions, HoldOptions, TestClusterOptions } from './test-cluster.ts'
import type { TestTopic } from './test-topics.ts'

const { flag, numberAtLeast, objectOf, oneOf, optional, text, recordOf, integerAtLeast } = argument

const api = oneOf(...APIS.map(({ name }) => name))
const failureOptions = objectOf<FailureOptions>('an object with options', {
  clientId: optional(text),
  times: optional({
    expected: 'a positive integer, or Infinity',
    fits: (value) => value === Infinity || integerAtLeast(1).fits(value),
  }),
})

/** Checks the arguments of the public functions. */
export const check = argument.createChecker(process)

/**
 * The default timeouts of a test cluster. This repository's own tests raise them, because those tests also run on busy
 * machines.
 */
export const DEFAULTS = {
  /**
   * The default timeout for waits. It is shorter than the usual 5 s timeout of test runners, so that a test fails with
   * the cluster's error message rather than the runner's.
   */
  timeoutMs: 4_000,
  /** How long a started node may take to become ready. No option overrides this. */
  readyMs: 20_000,
}

export const records: argument.Validator = { expected: 'a list of records', fits: (value) => Array.isArray(value) }
export const TOPIC = objectOf<TestTopic>('a topic, as in { partitions: 3, records: [{ value: 1 }] }', {
  partitions: optional(integerAtLeast(1)),
  replicationFactor: optional(integerAtLeast(1)),
  configs: optional(recordOf(text, 'an object of settings')),
  records: optional(records),
})

/** The options of `createTestCluster`. */
export const OPTIONS = objectOf<TestClusterOptions>(
  'an object with options',
  {
    nodes: optional(integerAtLeast(1)),
    topics: optional(recordOf(TOPIC, 'an object of topics by their names')),
    apply: optional(text),
    properties: optional(recordOf(argument.simple, 'an object of settings')),
    imitate: optional(oneOf(...Object.keys(SERVICES))),
    racks: optional(argument.listOf(text, 'a list of rack names')),
    http: optional(flag),
    tieredStorage: optional(flag),
    registry: optional(flag),
    console: optional(flag),
    users: optional(recordOf(argument.secret, 'an object of passwords by user')),
    acls: optional(argument.listOf({ expected: 'an ACL', fits: isObject }, 'a list of ACLs, such as aclsFor returns')),
    secured: optional(flag),
    log: optional({ expected: 'a function', fits: (value) => typeof value === 'function' }),
    timeoutMs: optional(numberAtLeast(0)),
  },
  { instead: { brokers: 'use nodes', config: 'use properties', settings: 'use properties' } },
)

function formatWith(method: 'encode' | 'decode'): argument.Validator {
  return {
    expected: 'a format, such as json() or text',
    fits: (value) => typeof (value as Readonly<Record<string, unknown>> | null)?.[method] === 'function',
  }
}

const encoder = formatWith('encode')
const decoder = formatWith('decode')
const parts = objectOf<RecordFormats<unknown, unknown>>('the formats of key and value, as in { value: json() }', {
  key: optional(encoder),
  value: optional(encoder),
})
/**
 * Validates record formats. Passing `format` instead of `{ value: format }` is rejected, because the format would be
 * silently ignored and the records written as JSON.
 */
const formats: argument.Validator = { ...parts, fits: (value) => parts.fits(value) && !encoder.fits(value) }
const timeout = { timeoutMs: optional(numberAtLeast(0)) }
const waiting = optional(objectOf<WaitOptions>('an object with options', timeout))
const end: argument.Validator = {
  expected: 'the id of a node, or "clients"',
  fits: (value) => value === 'clients' || Number.isSafeInteger(value),
}
const delays = objectOf<Delays>('milliseconds, or { networkMs, diskMs }', {
  networkMs: optional(numberAtLeast(0)),
  diskMs: optional(numberAtLeast(0)),
})

/** Builds a validator for a function's arguments from one validator per argument name. */
function namedArguments(fields: Readonly<Record<string, argument.Validator>>): argument.Validator {
  return objectOf<Record<string, unknown>>('arguments', fields)
}

/** The argument validators for a test cluster's methods. */
export const CLUSTER = {
  start: objectOf<{ readonly wipe?: boolean }>('an object with options', { wipe: optional(flag) }),
  send: namedArguments({ topic: text, records, formats }),
  records: namedArguments({
    topic: text,
    options: objectOf<ReadOptions<unknown, unknown>>(
      'an object with options',
      { ...timeout, count: optional(integerAtLeast(0)), key: optional(decoder), value: optional(decoder) },
      { instead: { timeout: 'use timeoutMs', length: 'use count', limit: 'use count' } },
    ),
  }),
  leader: namedArguments({ topic: text, partition: integerAtLeast(0), options: waiting }),
  inSync: namedArguments({ topic: optional(text), options: waiting }),
  stable: namedArguments({
    group: text,
    options: objectOf<StableOptions>('an object with options', { ...timeout, members: optional(integerAtLeast(0)) }),
  }),
  caughtUp: namedArguments({ group: text, options: waiting }),
  cut: namedArguments({ one: end, other: end, how: oneOf('silent', 'broken') }),
  heal: namedArguments({ one: optional(end), other: optional(end) }),
  slow: namedArguments({
    delay: {
      expected: delays.expected,
      fits: (value) => (typeof value === 'number' ? value >= 0 : delays.fits(value)),
      parts: (value, at) => (typeof value === 'number' ? undefined : delays.parts?.(value, at)),
    },
  }),
  hold: namedArguments({
    api,
    options: objectOf<HoldOptions>('an object with options', { clientId: optional(text) }),
  }),
  reject: namedArguments({
    api,
    code: {
      expected: 'the name or number of a Kafka error code, such as "NOT_ENOUGH_REPLICAS"',
      fits: (value) =>
        Object.entries(ErrorCode).some(([name, code]) => code !== 0 && (value === name || value === code)),
    },
    options: failureOptions,
  }),
  loseResponse: namedArguments({ api, options: failureOptions }),
  advance: namedArguments({
    by: {
      expected: 'milliseconds, or a duration such as "90s", "10m", "12h" or "7d"',
      fits: (value) => !Number.isNaN(durationMs(value)),
    },
  }),
}
