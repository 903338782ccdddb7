import type { Client } from '@millrace/client'
import { withOriginalReplicas } from '@millrace/client/internal'
import { deniedTopics } from '../authorization.ts'
import { isCopyable, type TopicWithSettings, withSettings } from './moved-topics.ts'
import { withRelated } from './related-topics.ts'

/** The result of matching topic names and patterns. */
export interface Chosen<T> {
  readonly topics: readonly T[]
  /** The names and patterns that match nothing. */
  readonly unknown: readonly string[]
}

/** The source topics that a command operates on. */
export interface ChosenTopics extends Chosen<TopicWithSettings> {
  /** Topics that the patterns match, but that are copied only on request. */
  readonly leftOut: readonly string[]
  /** The missing ACL for each of the `unknown` names that the user may not describe. */
  readonly denied: ReadonlyMap<string, string>
}

/**
 * The brokers' own state topics, which are meaningless in another cluster. Not every Kafka version marks them as
 * internal.
 */
const OF_BROKERS =
  /^__(consumer_offsets|transaction_state|share_group_state|cluster_metadata|remote_log_metadata|migration)$/
/**
 * Matches the topic prefixes that vendors reserve for cluster state. Such topics are skipped by default. They can be
 * selected explicitly, because MSK Connect and ksqlDB use the same prefixes for application state.
 */
const RESERVED = /^(__|_confluent)/

/**
 * Returns the source topics that match the patterns, with their settings and their related schedule and retry topics. A
 * topic with a reserved prefix such as `__` matches only a pattern that spells out the prefix, like a dotfile in a
 * shell.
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

/** Returns the topics that match a pattern such as `orders` or `orders*`, or all topics if there are no patterns. */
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
