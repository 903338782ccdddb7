import { authorizingTopic, ErrorCode, topicNameProblem, unreachable, RESTORE_COUNT_SETTING } from '@millrace/base'
import {
  BROKER_KEYS,
  brokerConfigConflicts,
  brokerConfigProblem,
  CORDONED_LOG_DIRS,
  DELETE_PROTECTION,
  DROPPED_TOPIC_KEYS,
  GROUP_KEYS,
  groupConfigProblem,
  groupConfigsProblem,
  isBrokerKey,
  isMeantForSecurity,
  mergeLayers,
  MIRROR_SETTINGS,
  mirrorSource,
  parseList,
  TOPIC_KEYS,
  topicConfigProblem,
  topicConfigsProblem,
  topicConfigValue,
  unknownBrokerKey,
  withoutListener,
} from '@millrace/settings'
import type { ConfigKey, Properties } from '@millrace/settings'
import { addInheritedChanges, keepFixedConfigs } from '../topics/companion-settings.ts'
import { type Altered, configChangeRecords } from './config-records.ts'
import { newDeadLetterTopicProblem } from '../topics/dead-letter-topics.ts'
import { PENDING_FACTOR } from '../placement/pending-replicas.ts'
import { checkProtection } from '../topics/delete-protection.ts'
import type { ConfigResource } from '../image/image.ts'
import { withCompaction } from '../topics/internal-topics.ts'
import { cordonProblem } from '../brokers/log-dirs.ts'
import type { MachineContext } from '../context.ts'
import { duplicates, Rejected, succeeded } from '../outcome.ts'
import type { SplitDecision } from '../split-decision.ts'
import type { ResponseOf, RequestOf, ConfigOperation, ConfigTarget, Outcome } from '../requests.ts'
import type { ImageState } from '../image/state.ts'
import { configKind } from '../image/snapshot.ts'
import { checkTiering, defaultPolicyProblem } from '../tiering/tiered-topics.ts'
import { FORMER_CLUSTERS } from '../tiering/restore-state.ts'

const MIN_ISR = 'min.insync.replicas'
const DEFAULT_POLICY = 'log.cleanup.policy'
const BALANCER = 'auto.balance.'
/**
 * The maximum size of a setting's value, as in Kafka. Values can be long, because a replication throttle lists every
 * replica of a topic that is being reassigned.
 */
const MAX_VALUE_BYTES = 0x7fff
/** Strings up to this length always fit into `MAX_VALUE_BYTES`, so their bytes need not be counted. */
const SHORT_LENGTH = 8192
/** The maximum length of a group id in the older versions of the protocol. */
const MAX_GROUP_ID_LENGTH = 32767
const KEYS = { topic: TOPIC_KEYS, broker: BROKER_KEYS, group: GROUP_KEYS } as const
const CLUSTER_WIDE = { kind: 'broker', name: '' } as const

/** The settings of a new topic. Throws `Rejected` if one is invalid or if they contradict each other. */
export function topicSettings(
  context: MachineContext,
  configs: readonly { readonly name: string; readonly value: string | null }[],
): Properties {
  const settings = new Map<string, string>()
  const resource = { kind: 'topic', name: '' } as const
  for (const { name, value } of configs) {
    if (value === null) throw new Rejected(ErrorCode.INVALID_CONFIG, `${name} needs a value`)
    if (settings.has(name)) throw new Rejected(ErrorCode.INVALID_REQUEST, `the request sets ${name} twice`)
    checkValue(context, resource, name, value)
    settings.set(name, storedValue(name, value))
  }
  for (const dropped of DROPPED_TOPIC_KEYS) settings.delete(dropped)
  checkCombination(context, resource, settings)
  return settings
}

/** Alters settings atomically per resource. The decision also includes the resulting partition changes. */
export function incrementalAlterConfigs(
  context: MachineContext,
  { resources, validateOnly }: RequestOf<'incrementalAlterConfigs'>,
): SplitDecision<ResponseOf<'incrementalAlterConfigs'>> {
  return alterEach(context, resources, validateOnly, (resource, { operations }) => {
    const next = new Map(context.state.configs(resource))
    for (const operation of operations) applyOperation(context, resource, next, operation)
    return next
  })
}

/** As {@link incrementalAlterConfigs}, but the given settings replace all settings of the resource. */
export function alterConfigs(
  context: MachineContext,
  { resources, validateOnly }: RequestOf<'alterConfigs'>,
): SplitDecision<ResponseOf<'alterConfigs'>> {
  return alterEach(context, resources, validateOnly, (resource, { configs }) => {
    const next = new Map<string, string>()
    for (const { name, value } of configs) applyOperation(context, resource, next, { name, operation: 'set', value })
    const stored = context.state.configs(resource)
    for (const name of keptSettings(resource, stored)) {
      const value = stored.get(name)
      if (value !== undefined && !next.has(name)) next.set(name, value)
    }
    return next
  })
}

/**
 * Returns the settings that survive even if an AlterConfigs request omits them. That request replaces all of a
 * resource's settings, but the client may not know that these exist.
 */
function keptSettings(resource: ConfigResource, stored: Properties): Iterable<string> {
  if (resource.kind !== 'topic')
    return isClusterWide(resource) ? [MIN_ISR, 'producer.id.first', RESTORE_COUNT_SETTING, FORMER_CLUSTERS] : []
  const areInherited = authorizingTopic(resource.name) !== resource.name
  return areInherited ? stored.keys() : [...MIRROR_SETTINGS, DELETE_PROTECTION, PENDING_FACTOR]
}

function* alterEach<T extends ConfigTarget & (HasOperations | HasConfigs)>(
  context: MachineContext,
  resources: readonly T[],
  validateOnly: boolean,
  nextOf: (resource: ConfigResource, target: T) => Map<string, string>,
): SplitDecision<readonly (Outcome & ConfigTarget)[]> {
  const altered = new Map<string, Altered>()
  const keyOfTarget = ({ kind, name }: ConfigTarget): string => `${kind}/${name}`
  const twice = duplicates(resources.map(keyOfTarget))
  const response = resources.map((target) => {
    const { kind, name } = target
    try {
      if (twice.has(keyOfTarget(target)))
        throw new Rejected(ErrorCode.INVALID_REQUEST, 'the request names this resource twice')
      const resource = toResource(context, target)
      // Check for duplicates after normalizing, because "1" and "01" name the same broker.
      if (altered.has(`${resource.kind}/${resource.name}`))
        throw new Rejected(ErrorCode.INVALID_REQUEST, 'the request names this resource twice')
      checkNamedOnce(target)
      const wanted = nextOf(resource, target)
      for (const dropped of DROPPED_TOPIC_KEYS) if (resource.kind === 'topic') wanted.delete(dropped)
      if (resource.kind === 'topic') keepFixedConfigs(resource.name, context.state.configs(resource), wanted)
      const next =
        resource.kind === 'topic' ? withCompaction(resource.name, wanted, context.state.configs(resource)) : wanted
      if (resource.kind === 'topic') checkTiering(context.state, resource.name, next)
      checkCombination(context, resource, next)
      if (resource.kind === 'topic') checkNotBecomingMirror(context.state.configs(resource), next)
      checkProtection(context, { resource, next }, altered)
      altered.set(`${resource.kind}/${resource.name}`, { resource, next })
      return { ...succeeded, kind, name }
    } catch (error) {
      return { ...Rejected.outcome(error), kind, name }
    }
  })
  addInheritedChanges(context.state, brokerProperties(context), altered)
  return { records: validateOnly ? [] : yield* configChangeRecords(context, altered), response }
}

/**
 * Rejects turning an existing topic into a mirror topic. A mirror repeats the deletions of its source, which would
 * delete the topic's own records at the same offsets.
 */
function checkNotBecomingMirror(old: Properties, next: Properties): void {
  if (mirrorSource(old) === null && mirrorSource(next) !== null)
    throw new Rejected(
      ErrorCode.INVALID_CONFIG,
      'only a new topic can be a mirror topic, and a promotion cannot be undone: delete the topic and mirror it again',
    )
}

interface HasOperations {
  readonly operations: readonly { readonly name: string }[]
}
interface HasConfigs {
  readonly configs: readonly { readonly name: string }[]
}

/** The error messages for Kafka resource types whose settings cannot be changed here, keyed by type number. */
const UNCHANGEABLE: ReadonlyMap<number, string> = new Map([
  [8, 'log levels (broker-loggers) can only be changed with IncrementalAlterConfigs'],
  [16, 'brokers do not collect the metrics of clients (client-metrics), so there is nothing to set'],
])

function toResource({ state }: MachineContext, { kind: number, name }: ConfigTarget): ConfigResource {
  const kind = configKind(number)
  switch (kind) {
    case 'topic':
      if (state.topicByName(name) !== null) return { kind, name }
      throw noTopic(name)
    case 'broker':
      return { kind, name: brokerName(state, name) }
    case 'group':
      if (name !== '' && name.length <= MAX_GROUP_ID_LENGTH) return { kind, name }
      throw new Rejected(ErrorCode.INVALID_REQUEST, `a group id must have 1 to ${MAX_GROUP_ID_LENGTH} characters`)
    case null:
      throw new Rejected(ErrorCode.INVALID_REQUEST, UNCHANGEABLE.get(number) ?? `unknown resource type ${number}`)
    default:
      return unreachable(kind, 'kind of resource')
  }
}

function noTopic(name: string): Rejected {
  const problem = topicNameProblem(name)
  if (problem === null) return new Rejected(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic "${name}" does not exist`)
  return new Rejected(name === '' ? ErrorCode.INVALID_REQUEST : ErrorCode.INVALID_TOPIC_EXCEPTION, problem)
}

function brokerName(state: ImageState, name: string): string {
  if (name === '') return name
  if (!/^\d{1,10}$/.test(name))
    throw new Rejected(
      ErrorCode.INVALID_REQUEST,
      `${JSON.stringify(name.slice(0, 100))} is not a broker id; use an empty name for all brokers`,
    )
  if (state.brokers.has(Number(name))) return String(Number(name))
  throw new Rejected(ErrorCode.BROKER_ID_NOT_REGISTERED, `broker ${name} is not registered`)
}

function checkNamedOnce(target: HasOperations | HasConfigs): void {
  const names = ('operations' in target ? target.operations : target.configs).map(({ name }) => name)
  const [twice] = duplicates(names)
  if (twice !== undefined) throw new Rejected(ErrorCode.INVALID_REQUEST, `the request sets ${twice} twice`)
}

function applyOperation(
  context: MachineContext,
  resource: ConfigResource,
  settings: Map<string, string>,
  { name, operation, value }: ConfigOperation,
): void {
  // As in Kafka, an unknown setting of a topic or a group may be deleted.
  if (resource.kind === 'broker' || operation !== 'delete') checkMayChange(resource, name)
  if (operation === 'delete') {
    if (isClusterWide(resource) && name === MIN_ISR)
      throw new Rejected(
        ErrorCode.INVALID_CONFIG,
        `the cluster-wide ${MIN_ISR} cannot be removed: set it to another value`,
      )
    settings.delete(name)
    return
  }
  if (value === null) throw new Rejected(ErrorCode.INVALID_REQUEST, `${name}: ${operation} needs a value`)
  const next = operation === 'set' ? value : editList(context, resource, settings, { name, operation, value })
  checkValue(context, resource, name, next)
  // When the last path is subtracted, delete the setting. An empty value would override the cordons in the broker's
  // properties file.
  if (name === CORDONED_LOG_DIRS && operation === 'subtract' && next === '') settings.delete(name)
  else settings.set(name, storedValue(name, next))
}

/** The value to store. As in Kafka, a repeated cleanup policy is stored once. */
function storedValue(name: string, value: string): string {
  return name === 'cleanup.policy' || name === DEFAULT_POLICY ? parseList(value).join(',') : value
}

/** Appends values to a list setting, skipping duplicates, or removes values from the list. */
function editList(
  context: MachineContext,
  resource: ConfigResource,
  settings: Properties,
  { name, operation, value }: ConfigOperation & { readonly value: string },
): string {
  const key = findConfigKey(resource, name)
  if (key?.type !== 'list')
    throw new Rejected(
      ErrorCode.INVALID_CONFIG,
      `${name} is not a list, so nothing can be appended or subtracted: set the full value`,
    )
  const old = parseList(settings.get(name) ?? inheritedValue(context, resource, key))
  const given = new Set(parseList(value))
  const next = operation === 'append' ? new Set([...old, ...given]) : old.filter((item) => !given.has(item))
  return [...next].join(',')
}

function inheritedValue(context: MachineContext, resource: ConfigResource, key: ConfigKey): string {
  // A broker must not inherit cordons from the controller's properties file, because those paths refer to the
  // controller's disks.
  if (key.name === CORDONED_LOG_DIRS) return ''
  const broker = brokerProperties(context)
  if (resource.kind !== 'broker') return topicConfigValue(key, new Map(), broker).value
  return broker.get(key.name) ?? key.default ?? ''
}

function checkMayChange(resource: ConfigResource, name: string): void {
  if (resource.kind === 'topic') {
    if (!TOPIC_KEYS.has(name) && !DROPPED_TOPIC_KEYS.has(name))
      throw new Rejected(ErrorCode.INVALID_CONFIG, topicConfigProblem(name, '') ?? name)
    return
  }
  if (resource.kind === 'group') {
    if (!GROUP_KEYS.has(name))
      throw new Rejected(ErrorCode.INVALID_CONFIG, groupConfigProblem(name, '', new Map()) ?? name)
    return
  }
  if (name === '' || name.length > 249)
    throw new Rejected(ErrorCode.INVALID_REQUEST, 'the name of a setting must have 1 to 249 characters')
  if (BROKER_KEYS.get(withoutListener(name))?.dynamic === false)
    throw new Rejected(
      ErrorCode.INVALID_REQUEST,
      `${name} cannot be changed while the broker runs: change it in server.properties and restart the broker`,
    )
  if (name.startsWith(BALANCER) && !isClusterWide(resource))
    throw new Rejected(ErrorCode.INVALID_CONFIG, `${name} cannot be set for one broker: set it for all brokers`)
  if (name === MIN_ISR && !isClusterWide(resource))
    throw new Rejected(
      ErrorCode.INVALID_CONFIG,
      `${MIN_ISR} cannot be set for one broker: set it for all brokers or for a topic`,
    )
}

function checkValue(context: MachineContext, resource: ConfigResource, name: string, value: string): void {
  if (value.length > SHORT_LENGTH && utf8Length(value) > MAX_VALUE_BYTES)
    throw new Rejected(
      ErrorCode.INVALID_CONFIG,
      `the value of ${name} is too long: the limit is ${MAX_VALUE_BYTES} bytes`,
    )
  const problem =
    valueProblem(context, resource.kind, name, value) ??
    (name === CORDONED_LOG_DIRS ? cordonProblem(context.state, resource, value) : null)
  if (problem !== null) throw new Rejected(ErrorCode.INVALID_CONFIG, problem)
}

function valueProblem(
  context: MachineContext,
  kind: ConfigResource['kind'],
  name: string,
  value: string,
): string | null {
  switch (kind) {
    case 'topic':
      return topicConfigProblem(name, value)
    case 'group':
      return groupConfigProblem(name, value, brokerProperties(context))
    case 'broker':
      // Unknown keys are generally accepted, because Kafka plugins use them. But reject an unknown key that looks like
      // a security or balancer setting, so that a typo does not go unnoticed.
      if ((isMeantForSecurity(name) || name.startsWith(BALANCER)) && !isBrokerKey(name)) return unknownBrokerKey(name)
      return brokerConfigProblem(name, value)
    default:
      return unreachable(kind, 'kind of resource')
  }
}

/** The length of a string in UTF-8 bytes. */
function utf8Length(text: string): number {
  let bytes = 0
  for (const character of text) {
    const point = character.codePointAt(0) as number
    bytes += point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x1_0000 ? 3 : 4
  }
  return bytes
}

/** Throws `Rejected` if settings of a resource contradict each other. */
function checkCombination(context: MachineContext, resource: ConfigResource, settings: Properties): void {
  const problem = combinationProblem(context, resource, settings)
  if (problem !== null) throw new Rejected(ErrorCode.INVALID_CONFIG, problem)
}

function combinationProblem(context: MachineContext, resource: ConfigResource, settings: Properties): string | null {
  const broker = brokerProperties(context)
  if (resource.kind === 'topic') return topicConfigsProblem(settings, broker)
  if (resource.kind === 'group')
    return (
      groupConfigsProblem(settings, broker) ??
      newDeadLetterTopicProblem(context.state, broker, { name: resource.name, settings })
    )
  const old = context.state.configs(resource)
  const isChanged = (name: string): boolean => settings.get(name) !== old.get(name)
  const conflict = brokerConfigConflicts(mergeLayers(settings, broker)).find(({ keys }) => keys.some(isChanged))
  if (conflict !== undefined || !isChanged(DEFAULT_POLICY)) return conflict?.message ?? null
  const fallback = isClusterWide(resource) ? context.config.properties : broker
  return defaultPolicyProblem(context.state, mergeLayers(settings, fallback).get(DEFAULT_POLICY) ?? '')
}

function brokerProperties({ state, config }: MachineContext): Properties {
  return mergeLayers(state.configs(CLUSTER_WIDE), config.properties)
}

function findConfigKey(resource: ConfigResource, name: string): ConfigKey | undefined {
  return KEYS[resource.kind].get(name)
}

function isClusterWide(resource: ConfigResource): boolean {
  return resource.kind === 'broker' && resource.name === ''
}
