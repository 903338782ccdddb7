import { deletedWith, ErrorCode, scheduleTarget } from '@millrace/base'
import {
  DELETE_PROTECTION,
  effectiveTopicConfig,
  mergeLayers,
  mirrorSource,
  parseBoolean,
  type Properties,
  TOPIC_KEYS,
  type TopicConfig,
} from '@millrace/settings'
import type { Altered } from '../configs/config-records.ts'
import type { MachineContext } from '../context.ts'
import type { ClusterImage, ConfigResource } from '../image/image.ts'
import { Rejected } from '../outcome.ts'
import { topicSource } from '../tiering/restore-state.ts'
import { droppedTier } from '../tiering/tiered-topics.ts'

const CLUSTER_WIDE = { kind: 'broker', name: '' } as const
/** The topic settings that decide which records are removed. */
const CLEANUP_SETTINGS = ['cleanup.policy', 'retention.ms', 'retention.bytes', 'min.compaction.lag.ms']
const CLEANUP_DEFAULTS = CLEANUP_SETTINGS.flatMap((name) => TOPIC_KEYS.get(name)?.brokerKeys ?? []).map(
  ({ name }) => name,
)

type SettingsOf = (resource: ConfigResource) => Properties

/**
 * Whether a topic has `delete.protection=true`. The setting is ignored while the topic is being restored, so that an
 * operator can abandon the restore by deleting the topic.
 */
export function isDeleteProtected(image: ClusterImage, name: string): boolean {
  const isSet = parseBoolean(image.configs({ kind: 'topic', name }).get(DELETE_PROTECTION) ?? '')
  return isSet && topicSource(image, image.topicByName(name)?.id ?? '') === null
}

/** Returns why a topic must not be deleted, or null. Protecting either a topic or its schedule topic protects both. */
export function protectionProblem(image: ClusterImage, topic: string): string | null {
  const found = [topic, scheduleTarget(topic) ?? topic, ...deletedWith(topic)].find((name) =>
    isDeleteProtected(image, name),
  )
  if (found === undefined) return null
  return `topic "${found}" has ${DELETE_PROTECTION}=true; set it to false first if you mean to delete the records`
}

/**
 * Throws `Rejected` if a change of settings would remove records of a protected topic, by a shorter retention, by
 * compaction, or by dropping its remote tier. `earlier` has the changes that the same request has already made.
 */
export function checkProtection(
  context: MachineContext,
  { resource, next }: Altered,
  earlier: ReadonlyMap<string, Altered>,
): void {
  const { state } = context
  if (resource.kind === 'group') return
  const before: SettingsOf = (wanted) => earlier.get(`${wanted.kind}/${wanted.name}`)?.next ?? state.configs(wanted)
  const after: SettingsOf = (wanted) =>
    wanted.kind === resource.kind && wanted.name === resource.name ? next : before(wanted)
  const staysProtected = (name: string): boolean =>
    isDeleteProtected(state, name) && parseBoolean(after({ kind: 'topic', name }).get(DELETE_PROTECTION) ?? '')
  if (droppedTier(state, resource, next).length > 0 && staysProtected(resource.name))
    throw refusal(resource, 'disabling tiered storage')
  const isTopic = resource.kind === 'topic'
  if ((isTopic ? CLEANUP_SETTINGS : CLEANUP_DEFAULTS).every((name) => before(resource).get(name) === next.get(name)))
    return
  // A mirror topic removes only what its source has removed, and must follow the source's settings.
  if (isTopic && mirrorSource(next) !== null) return
  const topics = (isTopic ? [resource.name] : [...state.configured('topic').keys()]).filter(staysProtected)
  const cause = topics.length === 0 ? null : findLoss(context, topics, { before, after })
  if (cause !== null) throw refusal(resource, cause)
}

/** The error for a broker default names no topic, because the user may not be allowed to describe it. */
function refusal({ kind, name }: ConfigResource, cause: string): Rejected {
  return new Rejected(
    ErrorCode.POLICY_VIOLATION,
    kind === 'topic'
      ? `${cause} would remove records of topic "${name}", which has ${DELETE_PROTECTION}=true; set that to false if you mean to remove them`
      : `${cause} would remove records of a topic with ${DELETE_PROTECTION}=true that inherits this default; first set the current value on all protected topics`,
  )
}

/** Returns why one of the topics would keep fewer records on some broker. Equal settings are compared once. */
function findLoss(
  { state, config }: MachineContext,
  topics: readonly string[],
  { before, after }: { readonly before: SettingsOf; readonly after: SettingsOf },
): string | null {
  const distinct = (kind: 'topic' | 'broker', names: readonly string[], keys: readonly string[]): ConfigResource[] => {
    const valuesOf = (name: string): string =>
      JSON.stringify([before({ kind, name }), after({ kind, name })].map((own) => keys.map((key) => own.get(key))))
    return [...new Map(names.map((name) => [valuesOf(name), { kind, name }])).values()]
  }
  const brokers = distinct('broker', ['', ...Array.from(state.brokers.keys(), String)], CLEANUP_DEFAULTS)
  for (const topic of distinct('topic', topics, CLEANUP_SETTINGS))
    for (const broker of brokers) {
      const limits = (settingsOf: SettingsOf): Readonly<Record<string, number>> =>
        cleanupLimits(
          effectiveTopicConfig(
            settingsOf(topic),
            mergeLayers(settingsOf(broker), settingsOf(CLUSTER_WIDE), config.properties),
          ),
        )
      const old = limits(before)
      const [cause] = Object.entries(limits(after)).find(([name, limit]) => limit < (old[name] as number)) ?? []
      if (cause !== undefined) return cause
    }
  return null
}

/** Returns the limits within which a topic keeps every record, each under a description of lowering it. */
function cleanupLimits(config: TopicConfig): Readonly<Record<string, number>> {
  const limit = (policy: 'delete' | 'compact', value: number): number =>
    config.cleanupPolicy.includes(policy) && value >= 0 ? value : Infinity
  return {
    'a shorter retention time': limit('delete', config.retentionMs),
    'a smaller retention size': limit('delete', config.retentionBytes),
    'enabling compaction or lowering its lag': limit('compact', config.minCompactionLagMs),
  }
}
