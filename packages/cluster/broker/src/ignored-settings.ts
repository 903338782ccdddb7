import type { Logger } from '@millrace/base'
import {
  BROKER_KEYS,
  brokerConfigProblem,
  type Properties,
  TOPIC_KEYS,
  topicConfigProblem,
  withoutListener,
} from '@millrace/settings'
import { type ClusterImage, PENDING_FACTOR } from '@millrace/metadata'
import type { MetadataDelta } from './controller-link/metadata-delta.ts'

type Kind = 'topic' | 'broker'

const MAX_LOGGED = 1000

const MIN_ISR = 'min.insync.replicas'

/**
 * Logs settings that have no effect, once per value:
 *
 * - dynamic settings that only Apache Kafka honours
 * - invalid dynamic settings that earlier releases accepted
 * - a `min.insync.replicas` in the node's file that differs from the cluster's value
 */
export class IgnoredSettings {
  private readonly image: ClusterImage
  private readonly log: Logger
  private readonly file: Properties
  private readonly logged = new Set<string>()

  constructor(image: ClusterImage, log: Logger, file: Properties) {
    this.image = image
    this.log = log
    this.file = file
  }

  imageChanged({ all, configs, topicConfigs }: MetadataDelta): void {
    if (all) this.checkAll(this.image.configured('topic').keys())
    else if (configs || topicConfigs.size > 0) this.checkAll(topicConfigs)
  }

  /** Checks the settings of these topics, and of all brokers. */
  private checkAll(topics: Iterable<string>): void {
    this.checkFile()
    for (const [name, settings] of this.image.configured('broker')) this.check('broker', name, settings)
    for (const name of topics) this.check('topic', name, this.image.configs({ kind: 'topic', name }))
  }

  /**
   * Logs a message if the file's `min.insync.replicas` is ignored. All nodes must use the same value, so the file's
   * value applies only when a cluster is created.
   */
  private checkFile(): void {
    const value = this.file.get(MIN_ISR)
    const inUse = this.image.configs({ kind: 'broker', name: '' }).get(MIN_ISR)
    const key = `${value}/${inUse}`
    if (value === undefined || inUse === undefined || value.trim() === inUse || this.logged.has(key)) return
    this.logged.add(key)
    this.log.warn(
      { setting: MIN_ISR, value, inUse },
      `${MIN_ISR}=${value} of this node has no effect, because the cluster has ${inUse}; change it there with kafka-configs --entity-type brokers --entity-default, or correct it here`,
    )
  }

  private check(kind: Kind, name: string, settings: Properties): void {
    for (const [setting, value] of settings) {
      if (setting === PENDING_FACTOR) continue
      if (isKafkaOnly(kind, setting)) this.logKafkaOnly(kind, setting)
      const problem = kind === 'topic' ? topicConfigProblem(setting, value) : brokerConfigProblem(setting, value)
      const key = `${kind}/${name}/${setting}=${value}`
      if (problem === null || !this.isFirst(key)) continue
      const resource = name === '' ? 'all brokers' : `${kind} ${name}`
      this.log.warn({ resource, setting, value, problem }, 'a stored setting is ignored; set or remove it')
    }
  }

  /** Logs a Kafka-only setting once rather than per topic, because a tool may set it on every topic. */
  private logKafkaOnly(kind: Kind, setting: string): void {
    if (this.isFirst(`${kind}/${setting}`))
      this.log.warn({ kind, setting }, `the stored ${kind} setting ${setting} has no effect in Millrace`)
  }

  /** Returns true the first time that a key is seen, until `MAX_LOGGED` is reached. */
  private isFirst(key: string): boolean {
    if (this.logged.has(key) || this.logged.size >= MAX_LOGGED) return false
    this.logged.add(key)
    return true
  }
}

function isKafkaOnly(kind: Kind, setting: string): boolean {
  return (kind === 'topic' ? TOPIC_KEYS : BROKER_KEYS).get(withoutListener(setting))?.effect === 'none'
}
