// oxlint-disable typescript/no-unnecessary-type-conversion -- JavaScript programs omit flags, and pass numbers as strings
import { ErrorCode } from '@millrace/base'
import type * as native from '@millrace/client'
import { ConfigResourceTypes, ConfigSource } from '../constants.ts'
import { protocolError } from '../error-mapping.ts'
import { KafkaJSBrokerNotFound } from '../errors.ts'
import { SUCCESS } from './calls.ts'
import type {
  ConfigEntries,
  ConfigResource,
  ConfigSynonyms,
  DescribeConfigResponse,
  IResourceConfigEntry,
  Request,
} from './types.ts'
import { checkArray, checkField, ensure, isString } from './validation.ts'

const RESOURCE_TYPES: Readonly<Record<number, native.ConfigResourceType>> = {
  [ConfigResourceTypes.TOPIC]: 'topic',
  [ConfigResourceTypes.BROKER]: 'broker',
  [ConfigResourceTypes.BROKER_LOGGER]: 'broker-logger',
}

const SOURCES: Readonly<Partial<Record<native.ConfigSource, ConfigSource>>> = {
  topic: ConfigSource.TOPIC_CONFIG,
  'dynamic-broker': ConfigSource.DYNAMIC_BROKER_CONFIG,
  'dynamic-default': ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG,
  static: ConfigSource.STATIC_BROKER_CONFIG,
  default: ConfigSource.DEFAULT_CONFIG,
  'broker-logger': ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG,
}

export async function describeConfigs(
  admin: native.Admin,
  { resources, includeSynonyms }: Request<'describeConfigs'>,
): Promise<DescribeConfigResponse> {
  checkResources(resources)
  checkField('resource configNames', resources, 'configNames', (names) => Array.isArray(names ?? []))
  const requested = resources.map(toNativeResource)
  await checkBrokersExist(admin, requested)
  const found = await admin.configs.describe(requested, { documentation: false, synonyms: Boolean(includeSynonyms) })
  const described = resources.map(({ configNames, ...resource }, at) => ({
    ...toResult(resource),
    configEntries: (found[at] ?? [])
      .filter(({ name }) => !configNames?.length || configNames.includes(name))
      .map(toConfigEntry),
  }))
  return { resources: described } as DescribeConfigResponse
}

export async function alterConfigs(
  admin: native.Admin,
  { resources, validateOnly }: Request<'alterConfigs'>,
): Promise<unknown> {
  checkResources(resources)
  checkField('resource configEntries', resources, 'configEntries', Array.isArray)
  for (const resource of resources) {
    const isValid = resource.configEntries.every(({ name, value }) => isString(name) && isString(value))
    ensure(isValid, `Invalid resource config value: ${JSON.stringify(resource)}`)
  }
  const replacements = resources.map((entry) => ({
    ...toNativeResource(entry),
    configs: toSettings(entry.configEntries),
  }))
  await checkBrokersExist(admin, replacements)
  await admin.configs.replace(replacements, { validateOnly: Boolean(validateOnly) })
  return { resources: resources.map(toResult) }
}

export function toSettings(entries: readonly IResourceConfigEntry[]): Record<string, string> {
  return Object.fromEntries(entries.map(({ name, value }) => [name, value]))
}

function checkResources(resources: readonly ConfigResource[]): void {
  checkArray('resources', resources)
  ensure(resources.length > 0, 'List at least one entry in resources')
  checkField('resource type', resources, 'type', (type) => Object.values<unknown>(ConfigResourceTypes).includes(type))
  checkField('resource name', resources, 'name', (name) => name && isString(name))
}

/** Rejects if a resource names an unknown broker, because the native client would wait for that broker to start. */
async function checkBrokersExist(admin: native.Admin, resources: readonly native.ConfigResource[]): Promise<void> {
  const named = resources.filter(({ type }) => type !== 'topic')
  if (named.length === 0) return
  const { brokers } = await admin.describeCluster()
  const missing = named.find(({ name }) => !brokers.some(({ id }) => String(id) === name))
  if (missing !== undefined) throw new KafkaJSBrokerNotFound(`The cluster has no broker ${missing.name}`)
}

function toNativeResource({ type: code, name }: ConfigResource): native.ConfigResource {
  const type = RESOURCE_TYPES[code]
  if (type === undefined) throw protocolError(ErrorCode.INVALID_REQUEST, `The resource ${name} has the type UNKNOWN`)
  return { type, name }
}

function toResult({ type, name }: ConfigResource): Omit<DescribeConfigResponse['resources'][number], 'configEntries'> {
  return { ...SUCCESS, resourceType: type, resourceName: name }
}

function toConfigEntry(entry: native.ConfigEntry): ConfigEntries {
  return {
    ...toSynonym(entry),
    readOnly: entry.readOnly,
    isDefault: entry.source === 'default',
    isSensitive: entry.sensitive === true,
    configSynonyms: (entry.synonyms ?? []).map(toSynonym),
  }
}

function toSynonym({ name, value, source }: native.ConfigSynonym): ConfigSynonyms {
  return { configName: name, configValue: value as string, configSource: SOURCES[source] ?? ConfigSource.UNKNOWN }
}
