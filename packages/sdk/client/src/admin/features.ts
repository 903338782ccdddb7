import { argument, METADATA_LEVEL_FEATURE, MillraceError } from '@millrace/base'
import { ApiVersionsApi, UpdateFeaturesApi } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { SOFTWARE } from '../cluster/connection.ts'
import { check } from '../options.ts'
import { namedArguments, changeFields, OPTIONS, options as limits } from './arguments.ts'
import type { AdminCall, AdminCalls, CallOptions } from './calls.ts'
import type { ChangeOptions } from './topics.ts'
import { describeCluster } from './brokers.ts'

const { objectOf, oneOf, optional, recordOf, integerAtLeast } = argument

/**
 * A feature, such as `metadata.version`, with its finalized level and the levels that the responding broker supports.
 */
export interface Feature {
  readonly name: string
  /** The finalized level, or 0 if the feature is not in use. */
  readonly level: number
  /** The range of levels that the broker supports, or null if it does not support the feature. */
  readonly supported: { readonly min: number; readonly max: number } | null
}

const UPGRADE = 1
const DOWNGRADES = { safe: 2, unsafe: 3 } as const

/** Options of `features.update`. */
export interface FeatureOptions extends ChangeOptions {
  /** Allows downgrades: `safe` only if no metadata is lost, `unsafe` in any case. */
  readonly downgrade?: keyof typeof DOWNGRADES
}

/** The result of `features.finalize`. The two levels are equal if the cluster was already finalized. */
export interface Finalization {
  /** The metadata level before the call. */
  readonly previousLevel: number
  /** The metadata level after the call. With `validateOnly`, the level that the cluster would have. */
  readonly level: number
}

/** Reads and changes the cluster's feature levels. They are raised after all brokers have been upgraded. */
export class FeatureAdmin {
  private readonly calls: AdminCalls

  constructor(calls: AdminCalls) {
    this.calls = calls
  }

  /** All features, sorted by name. */
  async describe(options: CallOptions = {}): Promise<readonly Feature[]> {
    check('admin.features.describe', FEATURES.describe, { options })
    return this.calls.retry(options, 'features', async (call) => {
      const response = await call.sendToAny(ApiVersionsApi, SOFTWARE)
      checkResponse(response, 'features')
      const levels = new Map(response.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]))
      const ranges = new Map(
        response.supportedFeatures.map(({ name, minVersion, maxVersion }) => [
          name,
          { min: minVersion, max: maxVersion },
        ]),
      )
      const names = [...new Set([...levels.keys(), ...ranges.keys()])].toSorted()
      return names.map((name) => ({ name, level: levels.get(name) ?? 0, supported: ranges.get(name) ?? null }))
    })
  }

  /** The Kafka APIs that a broker supports, each with its API key and its range of versions. */
  async apiVersions(
    broker: number,
    options: CallOptions = {},
  ): Promise<readonly Readonly<Record<'key' | 'min' | 'max', number>>[]> {
    check('admin.features.apiVersions', FEATURES.apiVersions, { broker, options })
    const response = await this.calls.retry(options, 'API versions', (call) =>
      call.sendToBroker(broker, ApiVersionsApi, SOFTWARE),
    )
    checkResponse(response, 'API versions')
    return response.apiKeys.map(({ apiKey, minVersion, maxVersion }) => ({
      key: apiKey,
      min: minVersion,
      max: maxVersion,
    }))
  }

  /** Sets feature levels. Level 0 disables a feature. Either all changes are applied or none. */
  async update(levels: Readonly<Record<string, number>>, options: FeatureOptions = {}): Promise<void> {
    check('admin.features.update', FEATURES.update, { levels, options })
    const { downgrade, validateOnly = false } = options
    await this.calls.retry(options, 'features', async (call) => {
      const response = await call.sendToController(UpdateFeaturesApi, (version) => ({
        timeoutMs: call.requestTimeoutMs,
        featureUpdates: Object.entries(levels).map(([feature, maxVersionLevel]) => ({
          feature,
          maxVersionLevel,
          allowDowngrade: version === 0 && downgrade !== undefined,
          upgradeType: version === 0 || downgrade === undefined ? UPGRADE : DOWNGRADES[downgrade],
        })),
        validateOnly,
      }))
      checkResponse(response, 'features')
      for (const result of response.results) checkResponse(result, `feature ${result.feature}`)
    })
  }

  /**
   * Finalizes the upgrade of a Millrace cluster by raising its metadata level to the newest one. This cannot be undone:
   * nodes of earlier versions are refused afterwards. The call needs the ALTER permission on the cluster, and can be
   * repeated safely.
   *
   * @throws A `KafkaError` with the code INVALID_UPDATE_VERSION that names the nodes that are down or not upgraded,
   * or a `MillraceError` with the code REQUEST_REFUSED if the responding node has no metadata levels.
   */
  async finalize(options: ChangeOptions = {}): Promise<Finalization> {
    check('admin.features.finalize', FEATURES.finalize, { options })
    const { validateOnly: _, ...callOptions } = options
    const feature = (await this.describe(callOptions)).find(({ name }) => name === METADATA_LEVEL_FEATURE)
    if (!feature?.supported)
      throw new MillraceError(
        'REQUEST_REFUSED',
        'The cluster cannot be finalized, because it has no metadata levels.',
        {
          fix: 'For Apache Kafka, use kafka-features.sh.',
        },
      )
    // A broker that is not upgraded yet would report the cluster as finalized, so ask the others too.
    const level = Math.max(feature.supported.max, ...(await this.calls.run(callOptions, supportedLevels)))
    await this.update({ [METADATA_LEVEL_FEATURE]: level }, options)
    return { previousLevel: feature.level, level }
  }
}

/** Returns the newest metadata level of each broker that responds. */
async function supportedLevels(call: AdminCall): Promise<readonly number[]> {
  const { brokers } = await describeCluster(call)
  const responses = await Promise.all(
    brokers.map(({ id }) => call.sendToBroker(id, ApiVersionsApi, SOFTWARE).catch(() => null)),
  )
  return responses
    .flatMap((response) => response?.supportedFeatures ?? [])
    .filter(({ name }) => name === METADATA_LEVEL_FEATURE)
    .map(({ maxVersion }) => maxVersion)
}

const FEATURES = {
  finalize: namedArguments({ options: optional(objectOf<ChangeOptions>(OPTIONS, changeFields)) }),
  apiVersions: namedArguments({ broker: integerAtLeast(0), options: limits }),
  describe: namedArguments({ options: limits }),
  update: namedArguments({
    levels: recordOf(integerAtLeast(0), 'an object of features and levels'),
    options: optional(
      objectOf<FeatureOptions>(OPTIONS, { ...changeFields, downgrade: optional(oneOf(...Object.keys(DOWNGRADES))) }),
    ),
  }),
}
