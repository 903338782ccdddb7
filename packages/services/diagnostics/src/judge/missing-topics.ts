import { missingTopicFix } from '@millrace/base'
import type { Finding } from '../finding.ts'
import { formatNames } from '../text.ts'

/** A group or a client ID that uses a topic which does not exist. */
export interface MissingUse {
  readonly topic: string
  /**
   * Who uses the topic. The role `client` means a client that has written no records, and so may only be checking
   * whether the topic exists.
   */
  readonly role: 'group' | 'producer' | 'client'
  readonly name: string
}

/** One finding for each missing topic. */
export function diagnoseMissingTopics(uses: readonly MissingUse[]): readonly Finding[] {
  const worstFirst = uses.toSorted((a, b) => Number(a.role === 'client') - Number(b.role === 'client'))
  return Array.from(
    Map.groupBy(worstFirst, ({ topic }) => topic),
    ([topic, all]) => {
      const certain = all.filter(({ role }) => role !== 'client')
      const users = [
        ...new Set((certain.length > 0 ? certain : all).map(({ role, name }) => `${role} ${name}`)),
      ].toSorted()
      return {
        kind: 'topic-missing',
        severity: certain.length > 0 ? 'problem' : 'warning',
        message: `Topic ${topic} does not exist, but is ${certain.length > 0 ? 'used' : 'requested'} by ${formatNames(users)}.`,
        brief: 'uses a topic that does not exist',
        fix: missingTopicFix(topic),
        subject: { type: 'topic', name: topic },
        sinceMs: null,
        dueMs: null,
      }
    },
  )
}

/** Returns the missing-topic finding for one group, or null if all its topics exist. */
export function missingTopicRisk(group: string, uses: readonly MissingUse[]): Finding | null {
  const use = uses.find(({ role, name }) => role === 'group' && name === group)
  if (use === undefined) return null
  return { ...(diagnoseMissingTopics([use])[0] as Finding), subject: { type: 'group', name: group, topic: use.topic } }
}
