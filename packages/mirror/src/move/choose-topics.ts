import type { Client } from '@millrace/client'
import { type TopicWithSettings, withSettings } from './moved-topics.ts'

/** What some names and patterns stand for. */
export interface Chosen<T> {
  readonly topics: readonly T[]
  /** The names and patterns that stand for nothing. */
  readonly unknown: readonly string[]
}

/** Topics that belong to their cluster: of Kafka and Millrace, and of Confluent's tools. */
const OF_CLUSTERS = /^(__|_confluent)/

/** The topics of the source that the patterns stand for, with their settings; never those of the cluster itself. */
export async function chooseTopics(source: Client, patterns: readonly string[]): Promise<Chosen<TopicWithSettings>> {
  const all = (await source.admin.listTopics()).filter(({ name, internal }) => !internal && !OF_CLUSTERS.test(name))
  const { topics, unknown } = matchingTopics(all, patterns)
  return { topics: await withSettings(source, topics), unknown }
}

/** The topics whose names match one of the patterns, such as `orders` or `orders*`. Without patterns all. */
export function matchingTopics<T extends { readonly name: string }>(
  all: readonly T[],
  patterns: readonly string[],
): Chosen<T> {
  if (patterns.length === 0) return { topics: all, unknown: [] }
  const found = patterns.map(ruleOf).map((rule) => all.filter(({ name }) => rule.test(name)))
  const chosen = new Set(found.flat())
  return {
    topics: all.filter((topic) => chosen.has(topic)),
    unknown: patterns.filter((_, at) => found[at]?.length === 0),
  }
}

function ruleOf(pattern: string): RegExp {
  const parts = pattern.split('*').map((part) => part.replaceAll(/[.+?^${}()|[\]\\]/g, String.raw`\$&`))
  return new RegExp(`^${parts.join('.*')}$`)
}
