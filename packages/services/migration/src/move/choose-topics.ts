import type { Client } from '@millrace/client'
import { withOriginalReplicas } from '@millrace/client/internal'
import { deniedTopics } from '../authorization.ts'
import { isCopyable, type TopicWithSettings, withSettings } from './moved-topics.ts'
import { withRelated } from './related-topics.ts'

/** What some names and patterns match. */
export interface Chosen<T> {
  readonly topics: readonly T[]
  /** The names and patterns that match nothing. */
  readonly unknown: readonly string[]
}

/** The topics of the source that a command is about. */
export interface ChosenTopics extends Chosen<TopicWithSettings> {
  /** Topics that the patterns match, but that are copied only on request. */
  readonly leftOut: readonly string[]
  /** The missing ACL for each of the `unknown` names that the user may not describe. */
  readonly denied: ReadonlyMap<string, string>
}

/** State of the brokers, which not every version marks as internal. It means nothing to another cluster. */
const OF_BROKERS = /^__(consumer_offsets|transaction_state|share_group_state|cluster_metadata|remote_log_metadata)$/
/** Vendors keep the state of their clusters under such names, but MSK Connect and ksqlDB keep that of applications there, too. */
const RESERVED = /^(__|_confluent)/

/**
 * The topics of the source that the patterns match, with their settings. Like a hidden file in a shell, a topic with a reserved name is chosen only by a
 * pattern that begins in the same way. The topics of delayed delivery come with their topics and groups.
 */
export async function chooseTopics(source: Client, patterns: readonly string[]): Promise<ChosenTopics> {
  const all = (await source.admin.listTopics()).filter((topic) => isCopyable(topic) && !OF_BROKERS.test(topic.name))
  const { topics: matching, unknown } = matchingTopics(all, patterns)
  const explicit = patterns.filter((pattern) => RESERVED.test(pattern)).map(toRegExp)
  const { chosen = [], left = [] } = Object.groupBy(matching, ({ name }) =>
    !RESERVED.test(name) || explicit.some((rule) => rule.test(name)) ? 'chosen' : 'left',
  )
  const denied = await deniedTopics(
    source,
    unknown.filter((name) => !name.includes('*')),
  )
  const topics = new Set(await withRelated(source, { all, chosen }))
  const leftOut = left.filter((topic) => !topics.has(topic)).map(({ name }) => name)
  return {
    topics: await withSettings(source, await withOriginalReplicas(source.admin, [...topics])),
    unknown,
    denied,
    leftOut,
  }
}

/** The topics whose names match one of the patterns, such as `orders` or `orders*`. Without patterns all. */
export function matchingTopics<T extends { readonly name: string }>(
  all: readonly T[],
  patterns: readonly string[],
): Chosen<T> {
  if (patterns.length === 0) return { topics: all, unknown: [] }
  const found = patterns.map(toRegExp).map((rule) => all.filter(({ name }) => rule.test(name)))
  const chosen = new Set(found.flat())
  return {
    topics: all.filter((topic) => chosen.has(topic)),
    unknown: patterns.filter((_, at) => found[at]?.length === 0),
  }
}

function toRegExp(pattern: string): RegExp {
  const parts = pattern.split('*').map((part) => part.replaceAll(/[.+?^${}()|[\]\\]/g, String.raw`\$&`))
  return new RegExp(`^${parts.join('.*')}$`)
}
