import {
  AlterConfigsApi,
  type AlterConfigsResponse,
  type Api,
  DescribeConfigsApi,
  type DescribeConfigsRequest,
  IncrementalAlterConfigsApi,
  ListConfigResourcesApi,
} from '@millrace/protocol'
import { argument, ErrorCode } from '@millrace/base'
import { checkResponse, checkTopicResponse } from '../cluster/check-response.ts'
import { ConnectionError, KafkaError } from '../errors.ts'
import { check } from '../options.ts'
import {
  namedArguments,
  changeOptions,
  either,
  limits as limitFields,
  OPTIONS,
  options as limits,
} from './arguments.ts'
import type { AdminCall, AdminCalls, CallOptions } from './calls.ts'
import { captureOutcome, type Outcome, perBroker, toChangeOutcome, unwrapAll } from './outcomes.ts'
import type { ChangeOptions } from './topics.ts'
import { convertUnits } from './units.ts'

const { flag, listOf, objectOf, oneOf, optional, orNull, text, recordOf } = argument

const TYPES = { topic: 2, broker: 4, 'broker-logger': 8, 'client-metrics': 16, group: 32 } as const

/** The type of a configurable resource. */
export type ConfigResourceType = keyof typeof TYPES

/**
 * A configurable resource. For a broker or its loggers, the name is the broker ID. A broker resource without a name
 * stands for the cluster-wide defaults.
 */
export interface ConfigResource {
  readonly type: ConfigResourceType
  /** The name of the resource, or the ID of a broker. Leave it out for the defaults of all brokers. */
  readonly name?: string
}

/** One setting with its current value. */
export interface ConfigEntry {
  readonly name: string
  /** The value, or null if it is unset or sensitive. */
  readonly value: string | null
  readonly source: ConfigSource
  readonly readOnly: boolean
  /** Set if the value is a secret, which brokers do not return. */
  readonly sensitive?: true
  readonly documentation: string | null
  /**
   * The possible sources of the value, such as the broker's default, in order of precedence. Present only if the
   * `synonyms` option is set.
   */
  readonly synonyms?: readonly ConfigSynonym[]
}

/**
 * A setting from which another setting can inherit its value. The two may differ in name and unit, as
 * `log.retention.hours` and `retention.ms` do.
 */
export interface ConfigSynonym {
  readonly name: string
  readonly value: string | null
  readonly source: ConfigSource
}

const SOURCES = [
  'other',
  'topic',
  'dynamic-broker',
  'dynamic-default',
  'static',
  'default',
  'broker-logger',
  'client-metrics',
  'group',
] as const

/** The source of a setting's value. For example, `topic` means a topic-level override. */
export type ConfigSource = (typeof SOURCES)[number]

/**
 * The new value of a setting, which may have a unit, as in `7d` or `10GB`; null restores the default. `append` and
 * `subtract` change a setting that is a list.
 */
export type ConfigChange = string | null | { readonly append: string } | { readonly subtract: string }

/** New values for settings of a resource. Either all changes of a resource are applied or none. */
export interface ConfigChanges extends ConfigResource {
  readonly changes: Readonly<Record<string, ConfigChange>>
}

/** The complete set of config overrides for a resource. Values may have units. */
export interface ConfigReplacement extends ConfigResource {
  readonly configs: Readonly<Record<string, string>>
}

/** Options of `configs.describe`. */
export interface DescribeConfigsOptions extends CallOptions {
  /**
   * Whether each entry includes the setting's documentation. Turn this off when describing many topics, because the
   * documentation makes up most of the response. Default true.
   */
  readonly documentation?: boolean
  /** Also returns the other settings that can supply each value. Default false. */
  readonly synonyms?: boolean
}

/** Reads and changes the settings of topics, brokers, groups and other resources. */
export class ConfigAdmin {
  private readonly calls: AdminCalls

  constructor(calls: AdminCalls) {
    this.calls = calls
  }

  /** All settings of each resource, in the order of `resources`. Rejects with `BatchError` if any resource fails. */
  async describe(
    resources: readonly ConfigResource[],
    options: DescribeConfigsOptions = {},
  ): Promise<readonly (readonly ConfigEntry[])[]> {
    check('admin.configs.describe', CONFIGS.describe, { resources, options })
    return unwrapAll('resources', await this.calls.run(options, (call) => describeConfigs(call, resources, options)))
  }

  /**
   * Changes settings of several resources. Unlisted settings keep their values. Rejects with `BatchError` if any
   * resource fails.
   */
  async alter(resources: readonly ConfigChanges[], options: ChangeOptions = {}): Promise<void> {
    check('admin.configs.alter', CONFIGS.alter, { resources, options })
    const { validateOnly } = options
    unwrapAll('resources', await this.calls.run(options, (call) => alterConfigs(call, resources, validateOnly)))
  }

  /** Like `alter`, but every setting that is not named returns to its default, in the same atomic change. */
  async replace(resources: readonly ConfigReplacement[], options: ChangeOptions = {}): Promise<void> {
    check('admin.configs.replace', CONFIGS.replace, { resources, options })
    const { validateOnly } = options
    unwrapAll('resources', await this.calls.run(options, (call) => replaceConfigs(call, resources, validateOnly)))
  }

  /**
   * Lists the resources with config overrides, optionally filtered by type. Brokers before Kafka 4.1 support only
   * `client-metrics`.
   */
  async resources(
    types: readonly ConfigResourceType[] = [],
    options: CallOptions = {},
  ): Promise<readonly Required<ConfigResource>[]> {
    check('admin.configs.resources', CONFIGS.resources, { types, options })
    return this.calls.retry(options, 'resources with settings', async (call) => {
      const request = (version: number) => {
        if (version === 0 && types.some((type) => type !== 'client-metrics'))
          throw new KafkaError(
            ErrorCode.UNSUPPORTED_VERSION,
            'resources with settings',
            'this broker lists only client-metrics',
          )
        return { resourceTypes: version === 0 ? [] : types.map((type) => TYPES[type]) }
      }
      const response = await call.sendToAny(ListConfigResourcesApi, request)
      checkResponse(response, 'resources with settings')
      return response.configResources.flatMap(({ resourceName, resourceType }) => {
        const type = TYPE_NAMES.get(resourceType)
        return type === undefined ? [] : [{ type, name: resourceName }]
      })
    })
  }
}

const TYPE_NAMES: ReadonlyMap<number, ConfigResourceType> = new Map(
  Object.entries(TYPES).map(([name, type]) => [type, name as ConfigResourceType]),
)

/** The first DescribeConfigs version that can return documentation. */
const HAS_DOCUMENTATION = 3

/**
 * Describes the settings of these resources. A broker's settings are requested from that broker, because no other node
 * knows its configuration file. Any broker can describe the other resources.
 */
export function describeConfigs(
  call: AdminCall,
  resources: readonly ConfigResource[],
  { documentation: isDocumented = true, synonyms: hasSynonyms = false }: DescribeConfigsOptions = {},
): Promise<readonly Outcome<readonly ConfigEntry[]>[]> {
  return call.runBatch('settings', resources, (open) =>
    perBroker(open, ownerOf, async (broker, requested) => {
      const request = (version: number): DescribeConfigsRequest => ({
        resources: requested.map((resource) => ({ ...toWireResource(resource), configurationKeys: null })),
        includeSynonyms: hasSynonyms,
        includeDocumentation: isDocumented && version >= HAS_DOCUMENTATION,
      })
      const { results } = await (broker === null
        ? call.sendToAny(DescribeConfigsApi, request)
        : call.sendToBroker(broker, DescribeConfigsApi, request))
      const byKey = new Map(results.map((result) => [resourceKey(result), result]))
      return requested.map((resource) => {
        const result = byKey.get(resourceKey(toWireResource(resource)))
        return captureOutcome(() => {
          checkTopicResponse(result, formatResource(resource))
          return (result?.configs ?? []).map((entry) => ({
            name: entry.name,
            value: entry.value,
            source: toConfigSource(entry.configSource),
            readOnly: entry.readOnly,
            documentation: entry.documentation,
            ...(entry.isSensitive && { sensitive: true as const }),
            ...(hasSynonyms && {
              synonyms: entry.synonyms.map((other) => ({ ...other, source: toConfigSource(other.source) })),
            }),
          }))
        })
      })
    }),
  )
}

/** Builds a request for the values of some settings of one resource. */
export function settingsRequest(resource: ConfigResource, configurationKeys: string[]): DescribeConfigsRequest {
  const resources = [{ ...toWireResource(resource), configurationKeys }]
  return { resources, includeSynonyms: false, includeDocumentation: false }
}

function toConfigSource(code: number): ConfigSource {
  return SOURCES[code] ?? 'other'
}

const SET = 0
const DELETE = 1
const APPEND = 2
const SUBTRACT = 3

/**
 * Alters configs incrementally. Retrying is safe even for `append`, because the broker does not append a value that the
 * list already has.
 */
export async function alterConfigs(
  call: AdminCall,
  resources: readonly ConfigChanges[],
  validateOnly = false,
): Promise<readonly Outcome<void>[]> {
  const converted = resources.map((resource) => ({
    ...resource,
    changes: convertUnits(resource.changes, formatResource(resource)),
  }))
  return sendChanges(call, converted, IncrementalAlterConfigsApi, (requested) => ({
    resources: requested.map((resource) => ({
      ...toWireResource(resource),
      configs: Object.entries(resource.changes).map(([name, change]) => ({ name, ...toAlterOp(change) })),
    })),
    validateOnly,
  }))
}

async function replaceConfigs(
  call: AdminCall,
  resources: readonly ConfigReplacement[],
  validateOnly = false,
): Promise<readonly Outcome<void>[]> {
  const converted = resources.map((resource) => ({
    ...resource,
    configs: convertUnits(resource.configs, formatResource(resource)),
  }))
  return sendChanges(call, converted, AlterConfigsApi, (requested) => ({
    resources: requested.map((resource) => ({
      ...toWireResource(resource),
      configs: Object.entries(resource.configs).map(([name, value]) => ({ name, value })),
    })),
    validateOnly,
  }))
}

function sendChanges<I extends ConfigResource, Q>(
  call: AdminCall,
  resources: readonly I[],
  api: Api<Q, AlterConfigsResponse>,
  toRequest: (requested: readonly I[]) => NoInfer<Q>,
): Promise<readonly Outcome<void>[]> {
  return call.runBatch('settings', resources, (open) =>
    perBroker(open, ownerOf, async (broker, requested) => {
      const request = toRequest(requested)
      const isDown = broker !== null && !(await isRunning(call, broker))
      const { responses } = await (broker === null || isDown
        ? call.sendToController(api, request)
        : call.sendToBroker(broker, api, request))
      // Unlike Millrace, Apache Kafka cannot change the settings of a broker that is down, so retry until the broker is
      // back.
      if (isDown && responses.some(({ errorCode }) => errorCode === ErrorCode.INVALID_REQUEST))
        throw new ConnectionError(`broker ${broker} is not running`)
      return requested.map((resource) =>
        toChangeOutcome(responses.find(matchesResource(resource)), formatResource(resource), checkTopicResponse),
      )
    }),
  )
}

async function isRunning({ cluster }: AdminCall, broker: number): Promise<boolean> {
  if (!cluster.brokerIds.includes(broker)) await cluster.refreshBrokers()
  return cluster.brokerIds.includes(broker)
}

function toAlterOp(change: ConfigChange): { readonly configOperation: number; readonly value: string | null } {
  if (change === null) return { configOperation: DELETE, value: null }
  if (typeof change === 'string') return { configOperation: SET, value: change }
  return 'append' in change
    ? { configOperation: APPEND, value: change.append }
    : { configOperation: SUBTRACT, value: change.subtract }
}

/** Returns the broker that must get the request for a resource, or null if the resource belongs to no broker. */
function ownerOf({ type, name = '' }: ConfigResource): number | null {
  return (type === 'broker' || type === 'broker-logger') && name !== '' ? Number(name) : null
}

function toWireResource({ type, name = '' }: ConfigResource): {
  readonly resourceType: number
  readonly resourceName: string
} {
  return { resourceType: TYPES[type], resourceName: name }
}

function resourceKey({ resourceType, resourceName }: ReturnType<typeof toWireResource>): string {
  return `${resourceType} ${resourceName}`
}

function matchesResource(resource: ConfigResource): (result: ReturnType<typeof toWireResource>) => boolean {
  const { resourceType, resourceName } = toWireResource(resource)
  return (result) => result.resourceType === resourceType && result.resourceName === resourceName
}

function formatResource({ type, name = '' }: ConfigResource): string {
  return name === '' ? `settings of all ${type}s` : `${type} ${name}`
}

const configType = oneOf(...Object.keys(TYPES))
const resource = { type: configType, name: optional(text) }
const change = either(
  'a string, null, { append } or { subtract }',
  orNull(text),
  objectOf<{ append?: string; subtract?: string }>('{ append } or { subtract }', {
    append: optional(text),
    subtract: optional(text),
  }),
)
const changedResource = objectOf<ConfigChanges>('a resource with changes', {
  ...resource,
  changes: recordOf(change, 'an object of settings'),
})
const replacement = objectOf<ConfigReplacement>('a resource with settings', {
  ...resource,
  configs: recordOf(text, 'an object of settings'),
})

const CONFIGS = {
  describe: namedArguments({
    resources: listOf(objectOf<ConfigResource>('a resource, { type, name }', resource), 'a list of { type, name }'),
    options: optional(
      objectOf<DescribeConfigsOptions>(OPTIONS, {
        ...limitFields,
        documentation: optional(flag),
        synonyms: optional(flag),
      }),
    ),
  }),
  alter: namedArguments({
    resources: listOf(changedResource, 'a list of { type, name, changes }'),
    options: changeOptions,
  }),
  replace: namedArguments({
    resources: listOf(replacement, 'a list of { type, name, configs }'),
    options: changeOptions,
  }),
  resources: namedArguments({ types: listOf(configType, 'a list of types'), options: limits }),
}
