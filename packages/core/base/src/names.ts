import { namedCommand } from './text/command-text.ts'

/** The topic with the members and offsets of consumer groups. */
export const OFFSETS_TOPIC = '__consumer_offsets'

/**
 * A special leader epoch that marks a committed group offset as mirrored from another cluster. The first mirrored
 * commit uses -1000, and later ones count down: -1001, -1002 and so on. A commit can replace only its direct
 * predecessor, so -1002 can replace only -1001.
 *
 * OffsetFetch reports these epochs as -1, unless the client sends this constant as its member epoch.
 */
export const MIRRORED_OFFSET_EPOCH = -1000

/** Whether a committed offset's leader epoch marks it as mirrored from another cluster. */
export function isMirroredEpoch(leaderEpoch: number): boolean {
  return leaderEpoch <= MIRRORED_OFFSET_EPOCH
}

/** Added to the producer IDs of mirrored transactions, which puts them above all IDs that a cluster assigns. */
export const MIRRORED_PRODUCER_ID_BASE = 2 ** 52

/** The internal topic that stores the state of transactions. */
export const TRANSACTION_STATE_TOPIC = '__transaction_state'

/** The internal topic that stores which records each share group has finished. */
export const SHARE_STATE_TOPIC = '__share_group_state'

/** The topics in which coordinators keep their state. */
export const INTERNAL_TOPICS: ReadonlySet<string> = new Set([OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC, SHARE_STATE_TOPIC])

/** The audit log topic, in which the nodes record who changed what. */
export const CHANGES_TOPIC = '__changes'

/** The topic in which a migration's target records which ACLs, quotas and offsets came from its source. */
export const MIGRATION_TOPIC = '__migration'

/** The topic of the nodes' schema registry. */
export const SCHEMAS_TOPIC = '_schemas'

/**
 * The feature name under which clients see the metadata level. The name `metadata.version` is avoided, because Kafka's
 * tools would interpret the level as a Kafka release.
 */
export const METADATA_LEVEL_FEATURE = 'millrace.version'

/** Whether the topic holds live state, which retention would delete. */
export function isAlwaysCompacted(name: string): boolean {
  return INTERNAL_TOPICS.has(name) || name === SCHEMAS_TOPIC
}

/** Whether only nodes write to the topic. Clients see it as internal. */
export function isInternalTopic(name: string): boolean {
  return INTERNAL_TOPICS.has(name) || name === CHANGES_TOPIC
}

/** Returns the reason why a topic name is invalid under Kafka's rules, or null if it is valid. */
export function topicNameProblem(name: string): string | null {
  if (name.length === 0) return 'a topic name must not be empty'
  if (name === '.' || name === '..') return `a topic must not be named "${name}"`
  if (name.length > 249) return `a topic name has at most 249 characters, this one has ${name.length}`
  if (!/^[a-zA-Z0-9._-]+$/.test(name))
    return `topic name ${JSON.stringify(name)} must have only a-z, A-Z, 0-9, ".", "_" and "-"`
  return null
}

/** Returns the key for detecting topic names that collide in metric names, where Kafka replaces "." with "_". */
export function topicCollisionKey(name: string): string {
  return name.replaceAll('.', '_')
}

/** The user name under which traffic metrics list a node's internal clients, which have no principal. */
export const NODE_USER = '(node)'

/** The software name that all releases of Millrace's client send to brokers (KIP-511). */
export const CLIENT_SOFTWARE = 'millrace-ts'

/**
 * Returns the advice to show when a client uses a nonexistent topic. The advice mentions undeleting, because simply
 * recreating a deleted topic would not bring back its records and offsets.
 */
export function missingTopicFix(name: string): string {
  return `Create the topic first if it is new. If it was deleted by mistake, bring it back instead: ${namedCommand('topic undelete', name)}`
}
