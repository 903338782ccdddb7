import { brokerConfigValue, effectiveTopicConfig, mergeLayers, schemaValidation } from '@millrace/settings'
import type { Properties, SchemaValidation, TopicConfig } from '@millrace/settings'
import type { ProduceLimits } from '@millrace/records'
import type { BrokerContext } from '@millrace/broker'

/** The parsed settings of a topic. */
export interface TopicSettings {
  readonly config: TopicConfig
  /** What a produced batch must satisfy. */
  readonly limits: ProduceLimits
  /** Like `limits`, for Produce versions that do not support zstd. */
  readonly limitsWithoutZstd: ProduceLimits
  readonly validation: SchemaValidation | null
}

/**
 * Resolves the settings in effect. The order of precedence is: overrides for a topic or this broker, cluster-wide
 * overrides, server.properties, defaults.
 *
 * Parsed settings are cached until they change. The cluster image never modifies a resource's settings in place, so
 * comparing object references is enough to detect a change.
 */
export class EffectiveSettings {
  private readonly context: BrokerContext
  private brokerOverrides: Properties | null = null
  private clusterOverrides: Properties | null = null
  private properties: Properties = new Map()
  /** Parsed settings, weakly keyed by a topic's overrides object. All topics without overrides share one entry. */
  private topics = new WeakMap<Properties, TopicSettings>()

  constructor(context: BrokerContext) {
    this.context = context
  }

  topic(name: string): TopicSettings {
    this.refresh()
    const overrides = this.context.image.configs({ kind: 'topic', name })
    const cached = this.topics.get(overrides)
    if (cached !== undefined) return cached
    const config = effectiveTopicConfig(overrides, this.properties)
    const limits = produceLimits(config)
    const validation = schemaValidation(overrides)
    const parsed = { config, limits, validation, limitsWithoutZstd: { ...limits, zstdAllowed: false } }
    this.topics.set(overrides, parsed)
    return parsed
  }

  /** A broker setting as text; '' when it has no value and no default. */
  broker(name: string): string {
    this.refresh()
    return brokerConfigValue(this.properties, name)
  }

  /** Whether a broker setting was set, even if to its default. */
  isSet(name: string): boolean {
    this.refresh()
    return this.properties.has(name)
  }

  private refresh(): void {
    const { image, config } = this.context
    const brokerOverrides = image.configs({ kind: 'broker', name: String(config.nodeId) })
    const clusterOverrides = image.configs({ kind: 'broker', name: '' })
    if (brokerOverrides === this.brokerOverrides && clusterOverrides === this.clusterOverrides) return
    this.brokerOverrides = brokerOverrides
    this.clusterOverrides = clusterOverrides
    this.topics = new WeakMap()
    this.properties = mergeLayers(brokerOverrides, clusterOverrides, config.properties)
  }
}

function produceLimits(config: TopicConfig): ProduceLimits {
  return {
    maxMessageBytes: config.maxMessageBytes,
    maxDecompressedMessageBytes: config.maxDecompressedMessageBytes,
    segmentBytes: config.segmentBytes,
    compacted: config.cleanupPolicy.includes('compact'),
    timestampType: config.messageTimestampType,
    timestampBeforeMaxMs: config.messageTimestampBeforeMaxMs,
    timestampAfterMaxMs: config.messageTimestampAfterMaxMs,
    zstdAllowed: true,
  }
}
