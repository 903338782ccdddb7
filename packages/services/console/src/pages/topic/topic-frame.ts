import {
  pluralize,
  countText,
  html,
  type Markup,
  nearestName,
  restoreCount,
  scheduleTarget,
  scheduleTopic,
  sizeText,
  speedText,
} from '@millrace/base'
import { type ClusterSnapshot, confirmedPartitions, type TopicState } from '@millrace/diagnostics'
import { buildUrl, messagesPath, type PageRequest, type PageView, PageError } from '../page.ts'
import { keptText } from '../topics/topics-page.ts'
import { remoteText } from './remote-size.ts'

const TABS = {
  messages: 'Messages',
  partitions: 'Partitions',
  consumers: 'Consumers',
  scheduled: 'Scheduled',
  settings: 'Configuration',
  access: 'ACLs',
} as const

export type TopicTab = keyof typeof TABS

/**
 * Returns the state of the topic that the URL names. A topic that was created after the snapshot is looked up in the
 * cluster.
 */
export async function resolveTopic(request: PageRequest): Promise<TopicState> {
  return request.snapshot.topics.get(request.params['topic'] ?? '') ?? lookUpTopic(request)
}

/** Asks the cluster for the topic that the URL names. The result has only what the topic's metadata tells. */
export async function lookUpTopic({ params, snapshot, visitor }: PageRequest): Promise<TopicState> {
  const { topic: name = '' } = params
  // Do not describe a schedule topic, because that request would create it.
  const found = scheduleTarget(name) === null ? await visitor.client.admin.describeTopic(name).catch(() => null) : null
  if (found === null) throw unknownTopic(name, snapshot)
  const silent = new Set(snapshot.brokers.filter(({ isSilent }) => isSilent === true).map(({ id }) => id))
  const partitions = found.partitions.map(({ partition, leader, replicas, isr }) => ({
    partition,
    leader: leader < 0 ? null : leader,
    replicas,
    isr,
    startOffset: null,
    endOffset: null,
    bytes: null,
  }))
  return {
    name,
    id: found.topicId,
    isInternal: found.internal,
    restores: restoreCount(found),
    partitions: confirmedPartitions(partitions, silent),
    bytesOnDisks: null,
    recordsPerSecond: null,
    writtenPerSecond: null,
    readPerSecond: null,
    settings: new Map(),
    groups: [],
    risk: null,
  }
}

function unknownTopic(name: string, { topics, findings }: ClusterSnapshot): PageError {
  const missing = findings.find(
    ({ kind, subject }) => kind === 'topic-missing' && subject?.type === 'topic' && subject.name === name,
  )
  if (missing !== undefined) return new PageError(404, missing.message, missing.fix)
  const similar = nearestName(name, topics.keys())
  const fix = similar === null ? 'All topics are in the list of topics.' : `Did you mean ${similar}?`
  return new PageError(404, `There is no topic ${name}, or you may not see it.`, fix)
}

/** Wraps a tab's content with the topic's name, statistics and tab bar. */
export function topicView(
  topic: TopicState,
  { snapshot }: PageRequest,
  { tab, main, ...view }: Omit<PageView, 'title'> & { readonly tab: TopicTab },
): PageView {
  const titleOfTab = tab === 'messages' ? '' : `${TABS[tab]} · `
  return {
    title: `${titleOfTab}${topic.name}`,
    path: html`<a href="/topics">Topics</a> / ${topic.name}`,
    facts: formatStats(topic),
    main: html`<h1>${topic.name}</h1>
      ${renderTabs(topic, snapshot, tab)} ${main}`,
    ...view,
  }
}

/**
 * Formats a topic's known statistics, such as `12 partitions, 3 replicas · 335 GB on disks · 36 records/s · kept 30
 * days`.
 */
function formatStats(topic: TopicState): string {
  const { partitions, bytesOnDisks, recordsPerSecond, writtenPerSecond, settings } = topic
  const replicas = partitions[0]?.replicas.length ?? 0
  const kept = keptText(settings)
  return [
    `${pluralize(partitions.length, 'partition')}, ${pluralize(replicas, 'replica')}`,
    bytesOnDisks === null ? null : `${sizeText(bytesOnDisks)} on disk`,
    remoteText(topic),
    recordsPerSecond === null
      ? writtenPerSecond === null
        ? null
        : `${speedText(writtenPerSecond)} written`
      : `${pluralize(Math.round(recordsPerSecond), 'record')}/s`,
    kept === 'default' ? null : `retention ${kept}`,
  ]
    .filter((part) => part !== null)
    .join(' · ')
}

function renderTabs(topic: TopicState, snapshot: ClusterSnapshot, current: TopicTab): Markup {
  const marks: Partial<Record<TopicTab, Markup | null>> = {
    partitions: partitionsMark(topic),
    consumers: consumersMark(topic, snapshot),
  }
  const hasSchedule = current === 'scheduled' || snapshot.topics.has(scheduleTopic(topic.name))
  const tabs = Object.entries(TABS).filter(([tab]) => tab !== 'scheduled' || hasSchedule)
  return html`<nav aria-label="Topic">
    <ul class="tabs">
      ${tabs.map(
        ([tab, name]) =>
          html`<li>
            <a
              href="${buildUrl(tab === 'messages' ? messagesPath(topic.name) : ['topics', topic.name, tab])}"
              ${tab === current && html`aria-current="page"`}
              >${name} ${marks[tab as TopicTab] ?? null}</a
            >
          </li>`,
      )}
    </ul>
  </nav>`
}

function partitionsMark({ partitions }: TopicState): Markup | null {
  const without = partitions.filter(({ leader }) => leader === null).length
  if (without > 0) return html`<small class="err">${countText(without)} without leader</small>`
  const behind = partitions.reduce((sum, { replicas, isr }) => sum + replicas.length - isr.length, 0)
  return behind > 0 ? html`<small class="warn">${countText(behind)} out of sync</small>` : null
}

function consumersMark(topic: TopicState, { groups }: ClusterSnapshot): Markup | null {
  const count = topic.groups.filter((name) => groups.get(name)?.risk?.severity === 'problem').length
  return count > 0 ? html`<small class="err">${countText(count)} behind</small>` : null
}
