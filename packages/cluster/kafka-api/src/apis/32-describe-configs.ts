import { pluralize, ErrorCode, topicNameProblem } from '@millrace/base'
import {
  BROKER_KEYS,
  GROUP_KEYS,
  groupConfigValue,
  mergeLayers,
  listedTopicKeys,
  topicConfigValue,
  writtenValue,
} from '@millrace/settings'
import type { ConfigKey, ConfigType, Properties } from '@millrace/settings'
import { automaticFactor, balancerState } from '@millrace/metadata'
import type { DescribeConfigsRequest, DescribeConfigsResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import {
  type AccessRule,
  CLUSTER_DENIED,
  type Failure,
  GROUP_DENIED,
  splitByAccess,
  TOPIC_DENIED,
} from '../access/access.ts'
import { HiddenTopics } from '../access/hidden-topics.ts'
import type { Permissions } from '../access/permissions.ts'
import { ResponseSize } from '../connections/response-size.ts'
import type { Exchange } from '../connections/exchange.ts'
import { forEachSliced } from '../connections/time-slicing.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { LOGGER_NAMES, otherBrokerError } from '../settings/broker-loggers.ts'
import {
  BACKUP_KEY,
  BALANCER_KEY,
  loggerKey,
  OWNER_KEY,
  SOURCE_KEY,
  unknownKey,
  VERSION_KEY,
} from '../settings/reported-keys.ts'
import { ResourceType } from '../settings/resource-types.ts'

type NamedResource = Pick<DescribeConfigsRequest['resources'][number], 'resourceType' | 'resourceName'>
/** A resource and its requested config keys. `keys` is null if all keys are requested. */
interface Resource extends NamedResource {
  readonly keys: ReadonlySet<string> | null
}
type ResourceResponse = DescribeConfigsResponse['results'][number]
type Entry = ResourceResponse['configs'][number]
type Synonym = Entry['synonyms'][number]

/** The config source codes of DescribeConfigs. */
const Source = { TOPIC: 1, DYNAMIC_BROKER: 2, DYNAMIC_DEFAULT: 3, STATIC: 4, DEFAULT: 5, LOGGER: 6, GROUP: 8 } as const

const TYPES: Readonly<Record<ConfigType, number>> = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9,
}

/**
 * Describes the settings of topics, brokers and groups, each with its value, source and synonyms. The synonyms are all
 * settings that could supply the value, in order of precedence.
 *
 * A null or empty key list requests all settings. Settings that have no effect in Millrace are included, because tools
 * expect to find every key. Passwords are never returned. A broker knows only its own server.properties, so clients
 * must query each broker separately.
 */
export function describeConfigs(
  exchange: Exchange<DescribeConfigsResponse>,
  request: DescribeConfigsRequest,
  deps: HandlerDeps,
): void {
  const { broker, responseBudget } = deps
  const { clock, timers } = broker.world
  const describer = new ConfigDescriber(request, deps)
  const resources = deduplicate(request)
  const deadlineUs = clock.monotonicUs() + MEMORY_TIMEOUT_US
  exchange.releaseRequest()
  const describeAll = (): void => {
    const results: ResourceResponse[] = []
    const size = new ResponseSize(responseBudget)
    const take = (resource: Resource): void => {
      const result = size.isReached ? null : describer.describe(resource)
      results.push(result !== null && size.tryAdd(result) ? result : tooLargeResult(resource, size))
    }
    const done = (): void => {
      if (size.isReached && size.isReduced && clock.monotonicUs() < deadlineUs) timers.after(RETRY_US, again)
      else exchange.respond({ throttleTimeMs: 0, results })
    }
    forEachSliced(exchange, { items: resources, take, done }, broker.world)
  }
  const again = (): void => {
    if (exchange.finished) return
    if (new ResponseSize(responseBudget).isReduced && clock.monotonicUs() < deadlineUs) timers.after(RETRY_US, again)
    else exchange.connection.guard(describeAll)
  }
  describeAll()
}

/**
 * Merges duplicate resources and their keys. With duplicates, a small request could produce a huge response, because a
 * resource's description is a thousand times larger than its name.
 */
function deduplicate({ resources }: DescribeConfigsRequest): readonly Resource[] {
  return Array.from(
    Map.groupBy(resources, (resource) => `${resource.resourceType}/${resource.resourceName}`).values(),
    (entries) => {
      const { resourceType, resourceName } = entries[0] as NamedResource
      const lists = entries.map(({ configurationKeys }) => configurationKeys ?? [])
      return {
        resourceType,
        resourceName,
        keys: lists.some(({ length }) => length === 0) ? null : new Set(lists.flat()),
      }
    },
  )
}

/**
 * How long a large response may wait for memory, which is freed as other clients read their responses. Waiting is
 * better than failing, because clients wait 30 seconds for a response but do not retry a failed resource.
 */
const MEMORY_TIMEOUT_US = 20_000_000
const RETRY_US = 500_000

function tooLargeResult(resource: NamedResource, { isReduced }: ResponseSize): ResourceResponse {
  return isReduced
    ? errorResult(
        resource,
        ErrorCode.REQUEST_TIMED_OUT,
        'the memory for responses is exhausted by clients that do not read theirs: retry',
      )
    : errorResult(resource, ErrorCode.INVALID_REQUEST, TOO_LARGE)
}

const TOO_LARGE = 'the response would be too large: request fewer resources at a time, or omit the documentation'

/** Kafka lists these settings only while they are set, and tools take their presence for a throttle. */
const THROTTLE_RATES: ReadonlySet<string> = new Set([
  'leader.replication.throttled.rate',
  'follower.replication.throttled.rate',
  'replica.alter.log.dirs.io.max.bytes.per.second',
])

/** The settings that come from one config source. */
interface Layer {
  readonly source: number
  readonly values: Properties
}

class ConfigDescriber {
  private readonly request: DescribeConfigsRequest
  private readonly deps: HandlerDeps

  constructor(request: DescribeConfigsRequest, deps: HandlerDeps) {
    this.request = request
    this.deps = deps
  }

  describe(resource: Resource): ResourceResponse {
    switch (resource.resourceType) {
      case ResourceType.TOPIC:
        return this.describeTopic(resource)
      case ResourceType.BROKER:
        return this.describeBroker(resource)
      case ResourceType.GROUP:
        return this.describeGroup(resource)
      case ResourceType.BROKER_LOGGER:
        return this.describeLoggers(resource)
      case ResourceType.CLIENT_METRICS:
        return successResult(resource, [])
      default:
        return errorResult(resource, ErrorCode.INVALID_REQUEST, `unknown resource type ${resource.resourceType}`)
    }
  }

  private describeTopic(resource: Resource): ResourceResponse {
    const { image } = this.deps.broker
    const name = resource.resourceName
    if (image.topicByName(name) === null) {
      const problem = topicNameProblem(name)
      if (problem !== null) return errorResult(resource, ErrorCode.INVALID_TOPIC_EXCEPTION, problem)
      return errorResult(resource, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic "${name}" does not exist`)
    }
    const own = { source: Source.TOPIC, values: image.configs({ kind: 'topic', name }) }
    return successResult(resource, this.entries(resource, listedTopicKeys(own.values), own))
  }

  /**
   * Describes a group's settings. The group need not exist, because it can be configured before its first member joins.
   */
  private describeGroup(resource: Resource): ResourceResponse {
    const name = resource.resourceName
    if (name === '') return errorResult(resource, ErrorCode.INVALID_REQUEST, 'the group id is empty')
    const own = { source: Source.GROUP, values: this.deps.broker.image.configs({ kind: 'group', name }) }
    return successResult(resource, this.entries(resource, GROUP_KEYS, own))
  }

  /** The settings of a topic or a group, whose defaults are settings of the broker. */
  private entries(resource: Resource, keys: ReadonlyMap<string, ConfigKey>, own: Layer): readonly Entry[] {
    const layers = this.brokerLayers(String(this.deps.broker.config.nodeId))
    const broker = mergeLayers(...layers.map(({ values }) => values))
    return requestedKeys(resource, keys).map((key) => ({
      ...this.entry(key, withBrokerSynonyms(key, own, layers)),
      // Do not take the value from the first synonym, which may use a different unit (such as hours instead of
      // milliseconds).
      value:
        own.source === Source.GROUP
          ? groupConfigValue(key, own.values, broker)
          : topicConfigValue(key, own.values, broker).value,
    }))
  }

  private describeLoggers(resource: Resource): ResourceResponse {
    const error = otherBrokerError(resource.resourceName, this.deps)
    if (error !== null) return errorResult(resource, error.errorCode, error.errorMessage)
    const entries = [...LOGGER_NAMES].flatMap(([name, logger]) => {
      const value = this.deps.debug()?.log.level(logger).toUpperCase()
      if (value === undefined || !isRequested(resource, name)) return []
      return { ...this.entry(loggerKey(name), []), value, configSource: Source.LOGGER }
    })
    return successResult(resource, entries)
  }

  private describeBroker(resource: Resource): ResourceResponse {
    const name = resource.resourceName
    if (name === '') return this.describeClusterDefaults(resource)
    const error = otherBrokerError(name, this.deps)
    if (error !== null) return errorResult(resource, error.errorCode, error.errorMessage)
    const layers = this.brokerLayers(name)
    const isListed = (key: ConfigKey): boolean =>
      !THROTTLE_RATES.has(key.name) || resource.keys !== null || findSynonyms(key, layers).length > 0
    const keys = [
      ...requestedKeys(resource, BROKER_KEYS)
        .filter(isListed)
        .map((key) => this.withCurrentDefault(key)),
      ...(isRequested(resource, VERSION_KEY.name) ? [VERSION_KEY] : []),
      ...(isRequested(resource, SOURCE_KEY.name) ? this.sourceKeys() : []),
      ...(isRequested(resource, BALANCER_KEY.name) ? this.balancerKeys() : []),
      ...(isRequested(resource, OWNER_KEY.name) ? this.ownerKeys() : []),
      ...(isRequested(resource, BACKUP_KEY.name) ? this.backupKeys() : []),
    ]
    const known = keys.map((key) => this.entry(key, [...findSynonyms(key, layers), ...defaultSynonyms(key)]))
    return successResult(resource, [...known, ...this.unknownKeys(resource, layers)])
  }

  /** Tools create topics with the replication factor that they read here, so it must be one that is possible. */
  private withCurrentDefault(key: ConfigKey): ConfigKey {
    if (key.name !== 'default.replication.factor') return key
    return { ...key, default: String(automaticFactor(this.deps.broker.image)) }
  }

  private sourceKeys(): readonly ConfigKey[] {
    const { broker, sourceClusterId } = this.deps
    return broker.config.properties.has('migration.source.config')
      ? [{ ...SOURCE_KEY, default: sourceClusterId() }]
      : []
  }

  private ownerKeys(): readonly ConfigKey[] {
    const restores = this.deps.restores()
    return restores === null ? [] : [{ ...OWNER_KEY, default: restores.ownership }]
  }

  private backupKeys(): readonly ConfigKey[] {
    const restores = this.deps.restores()
    return restores === null ? [] : [{ ...BACKUP_KEY, default: JSON.stringify(restores.backups.status) }]
  }

  private balancerKeys(): readonly ConfigKey[] {
    const { status, moves } = balancerState(this.deps.broker.image)
    const detail = status.reason ?? (moves.size > 0 ? `${pluralize(moves.size, 'partition')} in progress` : null)
    const text = detail === null ? status.state : `${status.state}: ${detail}`
    return text === 'off' ? [] : [{ ...BALANCER_KEY, default: text }]
  }

  /** Describes the cluster-wide broker defaults. Only keys that were explicitly set are listed. */
  private describeClusterDefaults(resource: Resource): ResourceResponse {
    const values = this.deps.broker.image.configs({ kind: 'broker', name: '' })
    const layers = [{ source: Source.DYNAMIC_DEFAULT, values }]
    const keys = requestedKeys(resource, BROKER_KEYS).filter(({ name }) => values.has(name))
    const known = keys.map((key) => this.entry(key, findSynonyms(key, layers)))
    return successResult(resource, [...known, ...this.unknownKeys(resource, layers)])
  }

  /**
   * Describes keys that are set but unknown to this version, such as plugin keys or keys of newer versions. Their
   * values may be secret.
   */
  private unknownKeys(resource: Resource, layers: readonly Layer[]): Entry[] {
    const names = new Set<string>()
    for (const { values } of layers) for (const name of values.keys()) if (!BROKER_KEYS.has(name)) names.add(name)
    return [...names]
      .filter((name) => isRequested(resource, name))
      .sort()
      .map(unknownKey)
      .map((key) => this.entry(key, findSynonyms(key, layers)))
  }

  /** Returns a broker's settings by source. `mergeLayers` omits invalid stored values, because they have no effect. */
  private brokerLayers(broker: string): readonly Layer[] {
    const { image, config } = this.deps.broker
    return [
      { source: Source.DYNAMIC_BROKER, values: mergeLayers(image.configs({ kind: 'broker', name: broker })) },
      { source: Source.DYNAMIC_DEFAULT, values: mergeLayers(image.configs({ kind: 'broker', name: '' })) },
      { source: Source.STATIC, values: config.properties },
    ]
  }

  private entry(key: ConfigKey, synonyms: readonly Synonym[]): Entry {
    const isSensitive = key.type === 'password'
    const first = synonyms[0]
    const visible = isSensitive ? synonyms.map((synonym) => ({ ...synonym, value: null })) : synonyms
    return {
      name: key.name,
      value: isSensitive ? null : (first?.value ?? key.default),
      readOnly: key.scope === 'broker' && !key.dynamic,
      configSource: first?.source ?? Source.DEFAULT,
      isSensitive,
      synonyms: this.request.includeSynonyms ? visible : [],
      configType: TYPES[key.type],
      documentation: this.request.includeDocumentation ? key.documentation : null,
    }
  }
}

/** Lists a key's synonyms in order of precedence: the resource's own value, the broker settings, then the default. */
function withBrokerSynonyms(key: ConfigKey, own: Layer, layers: readonly Layer[]): readonly Synonym[] {
  const synonyms: Synonym[] = [...findSynonyms(key, [own])]
  for (const { name } of key.brokerKeys) synonyms.push(...findSynonyms({ name, type: key.type }, layers))
  return [...synonyms, ...defaultSynonyms(key, key.brokerKeys[0]?.name)]
}

function findSynonyms(key: Pick<ConfigKey, 'name' | 'type'>, layers: readonly Layer[]): readonly Synonym[] {
  const { name } = key
  return layers.flatMap(({ source, values }) => {
    const value = values.get(name)
    return value === undefined ? [] : [{ name, value: writtenValue(key, value), source }]
  })
}

function defaultSynonyms(key: ConfigKey, name = key.name): readonly Synonym[] {
  return key.default === null ? [] : [{ name, value: key.default, source: Source.DEFAULT }]
}

function requestedKeys(resource: Resource, keys: ReadonlyMap<string, ConfigKey>): readonly ConfigKey[] {
  return [...keys.values()].filter(({ name }) => isRequested(resource, name))
}

function isRequested({ keys }: Resource, name: string): boolean {
  return keys === null || keys.has(name)
}

function successResult({ resourceType, resourceName }: Resource, configs: readonly Entry[]): ResourceResponse {
  return { errorCode: ErrorCode.NONE, errorMessage: null, resourceType, resourceName, configs }
}

function errorResult(
  { resourceType, resourceName }: NamedResource,
  errorCode: ErrorCode,
  errorMessage: string,
): ResourceResponse {
  return { errorCode, errorMessage, resourceType, resourceName, configs: [] }
}

export const describeConfigsAccess: AccessRule<DescribeConfigsRequest, DescribeConfigsResponse> = ({
  request,
  permissions,
  deps,
}) => {
  const resources = splitByAccess(
    request.resources,
    (resource) => configsError(resource, Operation.DESCRIBE_CONFIGS, permissions) === null,
  )
  const visible = ({ results }: DescribeConfigsResponse): readonly ResourceResponse[] =>
    results.map((result) =>
      result.resourceType === ResourceType.BROKER
        ? withoutHidden(result, new HiddenTopics({ permissions, deps }))
        : result,
    )
  if (resources === null) return { complete: (response) => ({ ...response, results: visible(response) }) }
  const denied = resources.denied.map((resource) => {
    const error = configsError(resource, Operation.DESCRIBE_CONFIGS, permissions) ?? CLUSTER_DENIED
    return errorResult(resource, error.errorCode, error.errorMessage)
  })
  return {
    request: { ...request, resources: resources.allowed },
    complete: (response) => ({ ...response, results: [...visible(response), ...denied] }),
  }
}

/** Filters the status reports among a broker's settings, which can name topics. */
function withoutHidden(result: ResourceResponse, hidden: HiddenTopics): ResourceResponse {
  const configs = result.configs.map((entry) => {
    if (entry.value === null || (entry.name !== BACKUP_KEY.name && entry.name !== BALANCER_KEY.name)) return entry
    const isJson = entry.name === BACKUP_KEY.name && entry.configSource === Source.DEFAULT
    return { ...entry, value: isJson ? hidden.fromJson(entry.value) : hidden.fromText(entry.value), synonyms: [] }
  })
  return { ...result, configs }
}

/**
 * Returns an error if the client may not read or change a resource's settings. Broker settings are authorized against
 * the cluster resource.
 */
export function configsError(
  { resourceType, resourceName }: NamedResource,
  operation: Operation,
  permissions: Permissions,
): Failure | null {
  if (resourceType === ResourceType.TOPIC) return permissions.mayTopic(operation, resourceName) ? null : TOPIC_DENIED
  if (resourceType === ResourceType.GROUP) return permissions.mayGroup(operation, resourceName) ? null : GROUP_DENIED
  return permissions.mayCluster(operation) ? null : CLUSTER_DENIED
}
