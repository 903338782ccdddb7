import { argument, MillraceError } from '@millrace/base'
import { check, records, TOPIC } from '../arguments.ts'
import type { TestRecord, TestTopic } from '../test-topics.ts'
import type { ServiceReport, ServiceRunResult } from './report.ts'

/** One request that `drive` sends. */
export interface DriveStep {
  /** The number of the request, from 1 to 12. */
  readonly step: number
  /** The instance to send it to: 1 or 2. */
  readonly instance: number
  readonly runDirectory: string
}

/** A service, its input, and the results to compare. */
export interface ServiceCheckOptions {
  /**
   * The command that starts one instance in the foreground: either a program with its arguments, or a shell command
   * line. Its environment includes `KAFKA_BROKERS`, `MILLRACE_INSTANCE` (1 or 2) and `MILLRACE_RUN_DIR` (a fresh
   * directory for each run).
   */
  readonly command: string | readonly string[]
  /** The records that the service consumes, by topic. A dozen records, three for each of four keys, work well. */
  readonly inputs: Readonly<Record<string, readonly TestRecord[]>>
  /**
   * Sends one request to the service's own API: either a shell command, which gets `MILLRACE_STEP` and
   * `MILLRACE_INSTANCE`, or a function. A step that fails is repeated. With this option, `inputs` may be empty.
   */
  readonly drive?: string | ((step: DriveStep) => unknown)
  /** The topics that the service writes. Their committed records are compared. Default: none. */
  readonly outputs?: readonly string[]
  /**
   * The delivery guarantee, which decides whether output topics may have duplicates. Side effects outside Kafka (see
   * `effects`) must never be duplicated, whatever the guarantee. Default `at-least-once`.
   */
  readonly guarantee?: ServiceReport['guarantee']
  /**
   * Lists the service's side effects outside Kafka: either a shell command that prints one effect per line, or a
   * function that returns the effects.
   */
  readonly effects?: string | ((runDirectory: string) => readonly unknown[] | Promise<readonly unknown[]>)
  /** A shell command or a function that clears the effects and the stored state of the service before each run. */
  readonly reset?: string | ((runDirectory: string) => unknown)
  /**
   * What to leave out when results are compared. Each entry is either a field, such as `createdAt`, `value.meta.id` or
   * `headers`, or a regular expression for text to ignore, written as `/PATTERN/`.
   */
  readonly ignore?: readonly string[]
  /**
   * The scenarios to run. If you list them, the check passes only if each one manages to inject its fault. Default: all
   * that apply to the service.
   */
  readonly scenarios?: readonly string[]
  /**
   * The path of a file or directory for `millrace apply`. If an input topic has a schema, its records are encoded with
   * that schema.
   */
  readonly apply?: string
  /** Further topics, such as lookup tables. Their records are written before the service starts. */
  readonly topics?: Readonly<Record<string, TestTopic>>
  /** The default partition count, used unless `apply` or `topics` specifies a count for the topic. Default 2. */
  readonly partitions?: number
  /** Whether to start a schema registry, at `SCHEMA_REGISTRY_URL`. Default: only if `apply` has schemas. */
  readonly registry?: boolean
  /** The broker's port on 127.0.0.1, for a service with a fixed address. Default: a free port for each instance. */
  readonly port?: number
  /** The working directory of the commands. Default: that of this process. */
  readonly cwd?: string
  /** Further environment variables of the commands. */
  readonly env?: Readonly<Record<string, string>>
  /** How long the service may take for one step, such as starting or committing its input. Default 60 s. */
  readonly timeoutMs?: number
  /**
   * How long results may take to appear after the service has committed its input, for example because they go through
   * an outbox. Default 1 s.
   */
  readonly settleMs?: number
  /** Aborting this signal kills the service and rejects the check. */
  readonly signal?: AbortSignal
  /** Called with null when a run starts, and with its result when it ends. */
  readonly onProgress?: (run: string, result: ServiceRunResult | null) => void
}

type Defaulted = 'outputs' | 'guarantee' | 'ignore' | 'topics' | 'partitions' | 'timeoutMs' | 'settleMs'
/** The options with their defaults. */
export type CheckSettings = ServiceCheckOptions & Required<Pick<ServiceCheckOptions, Defaulted>>

const { flag, integerAtLeast, listOf, numberAtLeast, objectOf, oneOf, optional, recordOf, text } = argument
const texts = optional(listOf(text, 'a list of strings'))
const hook = optional({
  expected: 'a shell command or a function',
  fits: (value) => ['string', 'function'].includes(typeof value),
})
const OPTIONS = objectOf<ServiceCheckOptions>('an object with options', {
  command: {
    expected: 'a shell command, or a list of a program and its arguments',
    fits: (value) => Boolean([value].flat()[0]) && [value].flat().every((word) => text.fits(word)),
  },
  inputs: recordOf(records, 'an object of records by topic'),
  outputs: texts,
  guarantee: optional(oneOf('at-least-once', 'exactly-once')),
  effects: hook,
  reset: hook,
  drive: hook,
  ignore: texts,
  scenarios: texts,
  apply: optional(text),
  topics: optional(recordOf(TOPIC, 'an object of topics by their names')),
  partitions: optional(integerAtLeast(1)),
  registry: optional(flag),
  port: optional({
    expected: 'a port from 1 to 65535',
    fits: (value) => integerAtLeast(1).fits(value) && Number(value) < 65_536,
  }),
  cwd: optional(text),
  env: optional(recordOf(text, 'an object of variables')),
  timeoutMs: optional(numberAtLeast(1)),
  settleMs: optional(numberAtLeast(1)),
  signal: optional({ expected: 'an AbortSignal', fits: (value) => value instanceof AbortSignal }),
  onProgress: optional({ expected: 'a function', fits: (value) => typeof value === 'function' }),
})

export function invalid(message: string, fix: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', message, { fix })
}

export function readOptions(options: ServiceCheckOptions): CheckSettings {
  check('checkService', OPTIONS, options)
  const {
    guarantee = 'at-least-once',
    ignore = [],
    topics = {},
    partitions = 2,
    timeoutMs = 60_000,
    settleMs = 1_000,
  } = options
  const outputs = [...new Set(options.outputs)]
  if (process.platform === 'win32')
    throw invalid('Checking a service needs signals that Windows does not have.', 'Run the check in WSL.')
  if (outputs.length === 0 && options.effects === undefined)
    throw invalid('There is nothing to compare.', 'Name the results of the service with --output or --effects.')
  if (Object.keys(options.inputs).length === 0 && options.drive === undefined)
    throw invalid('The service gets no input.', 'Give it records with --input, or requests with --drive.')
  const both = outputs.find((topic) => Object.hasOwn(options.inputs, topic))
  if (both !== undefined) throw invalid(`Topic ${both} is both an input and an output.`, 'Name it only as an input.')
  return { ...options, outputs, guarantee, ignore, topics, partitions, timeoutMs, settleMs }
}
