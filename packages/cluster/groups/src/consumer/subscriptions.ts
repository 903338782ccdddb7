import { getOrInsert, type Uuid } from '@millrace/base'
import type { GroupDecisionBuilder } from '../decision.ts'
import { RegexResolution } from '../regex/resolution.ts'
import type { TopicNames } from '../regex/topic-names.ts'
import type { TopicsView } from '../config.ts'
import type { TopicAccess } from '../requests.ts'
import type { ConsumerGroupState } from './group-state.ts'
import type { Member } from './member.ts'
import { sameSubscription } from './member-metadata.ts'
import { TopicPermissions } from './topic-permissions.ts'
import { TopicSet } from './topic-set.ts'

export interface SubscriptionContext {
  readonly groupId: string
  readonly topics: TopicsView
  readonly names: TopicNames
}

export interface RefreshResult {
  /** Describes how the topics have changed. */
  readonly detail: string
  /** Whether the set of topics that some member is authorized to describe has changed. */
  readonly hasOtherPermissions: boolean
}

const NO_TOPICS: readonly string[] = []
/** Caches a set for each list of topic names, for fast lookups. */
const SETS = new WeakMap<readonly string[], ReadonlySet<string>>()

/** The existing topics that the members of a group subscribe to, by name or by regular expression. */
export class Subscriptions {
  private readonly context: SubscriptionContext
  private readonly state: ConsumerGroupState
  private readonly resolutions = new Map<string, RegexResolution>()
  readonly permissions = new TopicPermissions()
  /**
   * For each regular expression, the versions of the topic metadata and of the permissions when `publish` last computed
   * its matches.
   */
  private readonly published = new Map<string, { readonly version: number; readonly permissions: number }>()
  /** The topic metadata version that was last checked, or null to force a refresh. */
  private seenVersion: number | null = null
  /** The resolved topics, or null before the first refresh. */
  private set: TopicSet | null = null
  /**
   * True while some regular expression has not been matched against all topic names. Matching is split into steps so
   * that it does not block other requests.
   */
  isIncomplete = false

  constructor(context: SubscriptionContext, state: ConsumerGroupState) {
    this.context = context
    this.state = state
  }

  /** Whether the last refresh was incomplete, or topics relevant to the group may have changed since. */
  needsRefresh(out: GroupDecisionBuilder): boolean {
    const { topics } = this.context
    if (this.isIncomplete || this.seenVersion === null) return true
    if (this.seenVersion === topics.version) return false
    const changed = topics.changedSince(this.seenVersion)
    if (changed === null || this.isAffectedBy(changed, out)) return true
    this.seenVersion = topics.version
    return false
  }

  private isAffectedBy(changed: ReadonlySet<string>, out: GroupDecisionBuilder): boolean {
    for (const name of this.state.topicNames.names()) if (changed.has(name)) return true
    for (const regex of this.state.patterns.names()) {
      if (!this.advance(regex, out)) return true
      const resolution = this.resolutionFor(regex)
      const published = this.publishedTopics(regex)
      for (const name of changed) if (resolution.has(name) || published.has(name)) return true
    }
    return false
  }

  get topics(): TopicSet {
    return this.set ?? new TopicSet()
  }

  /**
   * Updates a member's permissions from its request, and returns true if a refresh is needed. Topics listed by name in
   * a heartbeat need no check here, because they were authorized with the request.
   */
  authorize(
    { memberId, metadata }: Pick<Member, 'memberId' | 'metadata'>,
    access: TopicAccess,
    nowMs: number,
  ): boolean {
    const isNeeded = metadata.topicRegex !== '' || (metadata.classic !== null && access.mayDescribe !== undefined)
    // A changed subscription invalidates the member's cached authorization decisions.
    const before = this.state.members.get(memberId)?.metadata
    if (before !== undefined && before !== metadata && !sameSubscription(before, metadata))
      this.permissions.forget(memberId)
    if (!isNeeded && metadata.hiddenTopics.length === 0) return false
    if (!this.permissions.update(memberId, access, nowMs)) return false
    this.seenVersion = null
    return true
  }

  /** Looks up the subscribed topics again, and stores which of them each member may not describe. */
  refresh(nowMs: number, out: GroupDecisionBuilder): RefreshResult {
    const { topics } = this.context
    this.seenVersion = topics.version
    const offered = new Map([...this.state.patterns.names()].map((regex) => [regex, this.publishedTopics(regex)]))
    this.resolve(nowMs, out)
    const hasOtherPermissions = this.hideTopics(offered, out)
    const before = this.set
    this.set = new TopicSet(this.allNames(), topics)
    return { detail: before === null ? '' : this.set.differenceFrom(before), hasOtherPermissions }
  }

  /**
   * Recomputes which subscribed topics each member is not authorized to describe. Returns true if the result changed
   * for any member. `offered` holds the topics that each regular expression matched before this refresh.
   */
  private hideTopics(offered: ReadonlyMap<string, ReadonlySet<string>>, out: GroupDecisionBuilder): boolean {
    let hasChanged = false
    for (const member of this.state.members.values()) {
      const { memberId, metadata } = member
      const topics = member.isClassic ? metadata.topicNames : (this.state.regexes.get(metadata.topicRegex) ?? NO_TOPICS)
      const hiddenTopics = this.permissions.hiddenAmong(
        topics,
        member,
        offered.get(metadata.topicRegex) ?? toSet(topics),
      )
      if (hiddenTopics === metadata.hiddenTopics) continue
      const key = { groupId: this.context.groupId, memberId }
      out.record({ name: 'consumerMember', key, value: { ...metadata, hiddenTopics } })
      hasChanged = true
    }
    return hasChanged
  }

  private resolve(nowMs: number, out: GroupDecisionBuilder): void {
    const { state } = this
    for (const regex of state.regexes.keys()) {
      if (state.patterns.of(regex) > 0) continue
      out.record({ name: 'regularExpression', key: { groupId: this.context.groupId, regex }, value: null })
    }
    for (const known of [this.resolutions, this.published])
      for (const regex of known.keys()) if (state.patterns.of(regex) === 0) known.delete(regex)
    this.isIncomplete = false
    for (const regex of state.patterns.names()) {
      if (this.advance(regex, out)) this.publish(regex, nowMs, out)
      else this.isIncomplete = true
    }
  }

  /** Matches the regular expression against more topic names. Returns false if some names remain. */
  private advance(regex: string, { regexBudget }: GroupDecisionBuilder): boolean {
    const { names } = this.context
    names.refresh()
    return this.resolutionFor(regex).advance(names, regexBudget)
  }

  private publishedTopics(regex: string): ReadonlySet<string> {
    return toSet(this.state.regexes.get(regex) ?? NO_TOPICS)
  }

  private resolutionFor(regex: string): RegexResolution {
    return getOrInsert(this.resolutions, regex, () => new RegexResolution(regex))
  }

  /** Stores the topics that match `regex` and that at least one member is authorized to describe. */
  private publish(regex: string, nowMs: number, out: GroupDecisionBuilder): void {
    const { groupId, topics: view } = this.context
    const now = { version: view.version, permissions: this.permissions.version }
    const last = this.published.get(regex)
    if (last?.version === now.version && last.permissions === now.permissions) return
    this.published.set(regex, now)
    const before = this.state.regexes.get(regex)
    const members = [...this.state.members.values()].filter(({ metadata }) => metadata.topicRegex === regex)
    const checks = members.map((member) => this.permissions.of(member, this.publishedTopics(regex)))
    const matches = this.resolutionFor(regex).topics(view)
    const topics = matches.filter((topic) => checks.some((mayDescribe) => mayDescribe(topic)))
    if (before !== undefined && before.length === topics.length && before.every((name, at) => name === topics[at]))
      return
    out.record({
      name: 'regularExpression',
      key: { groupId, regex },
      value: { topics, version: view.version, resolvedMs: nowMs },
    })
  }

  private *allNames(): Iterable<string> {
    yield* this.state.topicNames.names()
    for (const regex of this.state.patterns.names()) yield* this.state.regexes.get(regex) ?? []
  }

  isSubscribed(topic: string): boolean {
    if (this.state.topicNames.of(topic) > 0) return true
    for (const regex of this.state.patterns.names()) if (this.publishedTopics(regex).has(topic)) return true
    return false
  }

  /** The subscribed topics of each member. Members with the same subscription share one set. */
  topicsByMember(members: Iterable<Member>): Map<string, ReadonlySet<Uuid>> {
    const sets = new Map<string, ReadonlySet<Uuid>>()
    const result = new Map<string, ReadonlySet<Uuid>>()
    for (const { memberId, metadata } of members) {
      const subscription = JSON.stringify([metadata.topicRegex, metadata.topicNames, metadata.hiddenTopics])
      let ids = sets.get(subscription)
      if (ids === undefined) {
        const names = [...metadata.topicNames, ...(this.state.regexes.get(metadata.topicRegex) ?? [])]
        ids = this.toTopicIds(names.filter((name) => !toSet(metadata.hiddenTopics).has(name)))
        sets.set(subscription, ids)
      }
      result.set(memberId, ids)
    }
    return result
  }

  private toTopicIds(names: readonly string[]): ReadonlySet<Uuid> {
    const ids = new Set<Uuid>()
    for (const name of names) {
      const id = this.topics.idOf(name)
      if (id !== null) ids.add(id)
    }
    return ids
  }
}

function toSet(list: readonly string[]): ReadonlySet<string> {
  return getOrInsert(SETS, list, () => new Set(list))
}
