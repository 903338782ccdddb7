import { MillraceError } from '@millrace/base'
import type { ConfigKey, ConfigKeys } from '../config.ts'
import type { ConfigProblem, Connector, Properties, SourceConnector } from '../connector.ts'
import { converterOf } from '../converters/converters.ts'
import { REGISTRY_URL } from '../converters/schema-ids.ts'
import { SINK_KEYS, SOURCE_KEYS } from '../settings/common-keys.ts'
import { parseConfig } from '../settings/config-values.ts'
import { problemsOf } from '../settings/problems.ts'
import { aliases, transformChain } from '../transforms/chain.ts'
import { javaRegex } from '../transforms/java-regex.ts'
import { connectorClassName, connectorNames } from '../plugins.ts'
import type { RestWorker } from './rest-worker.ts'
import { HIDDEN } from '../settings/redaction.ts'
import { pluginKeys } from './plugin-keys.ts'
import { RestError } from './rest-error.ts'
import { redactProperties, redactValue } from './redacted-config.ts'

/** The definition of a configuration key, in the format that consoles display. */
export interface KeyDefinition {
  readonly name: string
  readonly type: string
  readonly required: boolean
  readonly default_value: string | null
  readonly importance: string
  readonly documentation: string
  readonly group: string | null
  readonly width: string
  readonly display_name: string
  readonly dependents: readonly string[]
  readonly order_in_group: number
}

export interface ConfigInfos {
  readonly name: string
  readonly error_count: number
  readonly groups: readonly string[]
  readonly configs: readonly { readonly definition: KeyDefinition; readonly value: KeyValue }[]
}

interface KeyValue {
  readonly name: string
  readonly value: string | null
  readonly recommended_values: readonly string[]
  readonly errors: readonly string[]
  /** The risks that do not stop the connector, if there are any. Kafka Connect has no such field. */
  readonly warnings?: readonly string[]
  readonly visible: boolean
}

const VALIDATION_MS = 30_000

/** Checks the configuration of a connector, as `PUT /connector-plugins/NAME/config/validate` does. */
export async function validateConfig(
  worker: RestWorker,
  connector: Connector,
  given: Properties,
): Promise<ConfigInfos> {
  const properties = await worker.effectiveConfig(given)
  const common = connector.kind === 'source' ? SOURCE_KEYS : SINK_KEYS
  const keys: ConfigKeys = { ...common, ...connector.config, ...pluginKeys(properties) }
  const problems = deduplicate([
    ...parseConfig(keys, { ...registryDefaults(worker), ...properties }).problems,
    ...pluginProblems(worker, connector, properties),
  ])
  if (problems.length === 0) problems.push(...(await connectionProblems(worker, connector, properties)))
  if (problems.length === 0) problems.push(...(await connectorProblems(connector, properties)))
  const errors = problems.filter(({ severity }) => severity !== 'warning')
  const warnings = problems.filter(({ severity }) => severity === 'warning')
  const messages = (list: readonly ConfigProblem[], name: string): readonly string[] =>
    list.filter(({ key }) => key === name).map(({ message }) => worker.secrets.redact(message))
  const names = [...new Set([...Object.keys(keys), ...problems.map(({ key }) => key)])]
  const configs = names.map((name, at) => {
    const key = keys[name] ?? { type: 'STRING', default: null, doc: '' }
    return {
      definition: toKeyDefinition(name, key, at),
      value: toKeyValue(name, key, {
        text: given[name],
        errors: messages(errors, name),
        warnings: messages(warnings, name),
      }),
    }
  })
  const groups = new Set(Object.values(keys).flatMap(({ group }) => group ?? []))
  const errorCount = new Set(errors.map(({ key }) => key)).size
  return { name: connectorClassName(connector), error_count: errorCount, groups: [...groups], configs }
}

/** Validates a configuration, and throws a REST error if it is invalid. */
export async function checkConfig(worker: RestWorker, config: Properties): Promise<void> {
  const connector = await requestedClass(worker, config)
  const { configs, error_count: count } = await validateConfig(worker, connector, config)
  if (count === 0) return
  const errors = configs.flatMap(({ value }) => value.errors)
  throw new RestError(
    400,
    // Programs match on the words "Connector configuration is invalid".
    `Connector configuration is invalid, with ${errors.length} error(s):\n${errors.join('\n')}\nTo check settings without applying them, use PUT /connector-plugins/CLASS/config/validate.`,
  )
}

/** Returns the connector that the settings of a request name. */
export async function requestedClass({ plugins }: RestWorker, config: Properties): Promise<Connector> {
  const name = config['connector.class']
  if (name === undefined) {
    const text = Object.entries(redactProperties(config)).map(([key, value]) => `${key}=${value}`)
    throw new RestError(400, `The settings {${text.join(', ')}} name no connector type. Set connector.class.`)
  }
  const connector = await plugins.find(name)
  if (connector !== null) return connector
  const available = (await plugins.all()).map((other) => connectorNames(other).join(' or ')).join(', ')
  // Programs match on the words "Failed to find any class".
  throw new RestError(400, `Failed to find any class named ${name}. This worker has the connectors: ${available}`)
}

export function toKeyDefinition(name: string, key: ConfigKey, order: number): KeyDefinition {
  const hasGroup = key.group !== undefined
  return {
    name,
    type: key.type,
    required: key.default === undefined,
    default_value: formatDefault(key),
    importance: key.importance ?? 'MEDIUM',
    documentation: key.doc,
    group: key.group ?? null,
    order_in_group: hasGroup ? order + 1 : -1,
    width: hasGroup ? 'MEDIUM' : 'NONE',
    display_name: key.displayName ?? name,
    dependents: [],
  }
}

function formatDefault({ default: given }: ConfigKey): string | null {
  return given === undefined || given === null ? null : String(given)
}

function toKeyValue(
  name: string,
  key: ConfigKey,
  { text, errors, warnings }: { text: string | undefined; errors: readonly string[]; warnings: readonly string[] },
): KeyValue {
  const isUnreadable = errors.some((message) => /Not a number|either true or false|could not be found/.test(message))
  const shown = isUnreadable ? null : (text ?? formatDefault(key))
  return {
    name,
    value: key.type === 'PASSWORD' && shown !== null ? HIDDEN : shown && redactValue(name, shown, {}),
    recommended_values: key.oneOf ?? [],
    errors,
    ...(warnings.length > 0 && { warnings }),
    visible: true,
  }
}

/** Makes the worker's registry URL the default for converters. */
function registryDefaults({ config }: RestWorker): Properties {
  const url = config.properties[REGISTRY_URL]
  if (url === undefined) return {}
  return Object.fromEntries(['key', 'value', 'header'].map((part) => [`${part}.converter.${REGISTRY_URL}`, url]))
}

function pluginProblems(worker: RestWorker, connector: Connector, properties: Properties): readonly ConfigProblem[] {
  const converters = (['key', 'value', 'header'] as const).flatMap(
    (part) => converterOf(part, properties, worker.config.properties).problems,
  )
  return [
    ...nameProblems(properties['name']),
    ...worker.connections.problems(connector, properties),
    ...transformChain(properties).problems,
    ...converters,
    ...(connector.kind === 'sink' ? topicProblems(properties) : []),
  ]
}

function nameProblems(name: string | undefined): readonly ConfigProblem[] {
  const controls = Array.from(name?.matchAll(/\p{Cc}/gu) ?? [], ([one]) => one.charCodeAt(0))
  if (name !== '' && controls.length === 0) return []
  const problem =
    name === '' ? 'String may not be empty' : `Remove the control characters with these codes: ${controls.join(', ')}`
  return [{ key: 'name', message: `Invalid value ${name} for configuration name: ${problem}` }]
}

/**
 * Removes duplicate problems. Transformation keys are validated twice: with all other keys, and when the
 * transformations are created.
 */
function deduplicate(problems: readonly ConfigProblem[]): ConfigProblem[] {
  return [...new Map(problems.map((problem) => [`${problem.key} ${problem.message}`, problem])).values()]
}

function topicProblems(properties: Properties): readonly ConfigProblem[] {
  const [topics, pattern = ''] = [aliases(properties['topics']), properties['topics.regex']]
  const ofBoth = (message: string) => ['topics', 'topics.regex'].map((key) => ({ key, message }))
  if (topics.length > 0 && pattern !== '')
    return ofBoth('The sink has both topics and topics.regex. Remove one of them.')
  if (topics.length === 0 && pattern === '') return ofBoth('The sink has nothing to read. Set topics or topics.regex.')
  const queue = properties['errors.deadletterqueue.topic.name'] ?? ''
  if (queue === '') return []
  const loop = `The sink would read its own DLQ topic '${queue}'.`
  if (topics.includes(queue))
    return [{ key: 'topics', message: `${loop} Remove it from topics=[${topics.join(', ')}].` }]
  return problemsOf('topics.regex', () => {
    if (pattern !== '' && javaRegex(pattern, 'topics.regex').test(queue))
      throw new Error(`${loop} Exclude it from topics.regex=${pattern}.`)
  })
}

/** Reports invalid client security settings. Each error message starts with the offending key. */
async function connectionProblems(
  { connections }: RestWorker,
  connector: Connector,
  properties: Properties,
): Promise<readonly ConfigProblem[]> {
  try {
    await using _ = await connections.open(connector, properties)
    return []
  } catch (error) {
    if (!(error instanceof MillraceError)) throw error
    const key = /^[\w.]+\w/.exec(error.message)?.[0] ?? 'connector.class'
    return [{ key, message: error.fix ? `${error.message.replace(/\.$/, '')}. ${error.fix}` : error.message }]
  }
}

/** Runs the connector's own validation, which may check, for example, that its database responds. */
async function connectorProblems(connector: Connector, properties: Properties): Promise<readonly ConfigProblem[]> {
  const { values } = parseConfig(connector.config, properties)
  const signal = AbortSignal.timeout(VALIDATION_MS)
  const found = (await connector.validate?.(values, { properties, signal })) ?? []
  return connector.kind === 'source' ? [...found, ...transactionProblems(connector, properties)] : found
}

/** Reports settings that request transactional guarantees that the connector cannot provide. */
function transactionProblems(connector: SourceConnector, properties: Properties): readonly ConfigProblem[] {
  const { values } = parseConfig(connector.config, properties)
  const isRequired = properties['exactly.once.support'] === 'required'
  const endsByConnector = properties['transaction.boundary'] === 'connector'
  const problems: ConfigProblem[] = []
  if (isRequired && connector.exactlyOnce?.(values) !== true)
    problems.push({
      key: 'exactly.once.support',
      message: 'With these settings, the connector cannot deliver records exactly once.',
    })
  if (endsByConnector && connector.endsTransactions?.(values) !== true)
    problems.push({
      key: 'transaction.boundary',
      message: 'With these settings, the connector does not mark where transactions end. Use poll or interval.',
    })
  return problems
}
