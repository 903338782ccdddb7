import { pluralize, roundedDurationText, timeText } from '@millrace/base'
import type { Finding } from './finding.ts'
import type { ClusterSnapshot, GroupState } from './snapshot.ts'
import type { ClusterView } from './view.ts'

/** The headline of the overview. */
export interface Overview {
  /** A sentence that states the worst finding and its cause, or says that the cluster is healthy. */
  readonly sentence: string
  /** The suggested fix, or null if there is nothing to do but wait. */
  readonly fix: string | null
  /** Whether the sentence says that the cluster is healthy. */
  readonly isHealthy: boolean
  /** The finding behind the sentence, if there is one. */
  readonly finding: Finding | null
  /** The remaining findings, worst first. */
  readonly others: readonly Finding[]
}

/** A snapshot describes the present for this long. */
export const FRESH_MS = 15_000

export const UNKNOWN_GROUPS = 'The state of some groups is unknown.'

/** The gaps that can hide a group's failure. */
const GROUP_GAPS = /^(?:Groups|Offsets of (?:some )?groups|Stopped groups of broker \d+)$/

/** The kinds of warnings beside which some topics may be unavailable, or unseen. */
const DOUBTS_TOPICS: ReadonlySet<Finding['kind']> = new Set(['topic-missing', 'topic-closed', 'acl-missing'])

/**
 * Summarizes the health of the cluster in one sentence. It says "healthy" or "available" only if the controller and all
 * leaders have just confirmed that.
 */
export function buildOverview(
  snapshot: ClusterSnapshot,
  { nowMs, problem }: { readonly nowMs: number } & Pick<ClusterView, 'problem'>,
): Overview {
  const { findings, brokers, topics, groups, takenMs, unknown = null, isPartial = false } = snapshot
  const [finding = null, ...others] = findings
  const unsure = { fix: null, isHealthy: false, finding: null, others: findings }
  if (problem !== null)
    return { ...unsure, sentence: `The state of the cluster has been unknown since ${timeText(takenMs)} UTC.` }
  const isFresh = nowMs - takenMs <= FRESH_MS
  if (finding !== null) {
    const isAvailable = isFresh && unknown === null && !isPartial && findings.every(leavesTopicsAvailable)
    return {
      sentence: isAvailable ? withAvailability(finding) : finding.message,
      fix: finding.fix,
      isHealthy: false,
      finding,
      others,
    }
  }
  if (unknown !== null) return { ...unsure, sentence: unknown }
  if (!knowsGroups(snapshot)) return { ...unsure, sentence: UNKNOWN_GROUPS }
  if (!isFresh) return { ...unsure, sentence: `No problem was found ${roundedDurationText(nowMs - takenMs)} ago.` }
  if (isPartial) return { ...unsure, sentence: 'Everything that you can view is healthy.', isHealthy: true }
  const counts = [pluralize(brokers.length, 'broker'), pluralize(topics.size, 'topic'), pluralize(groups.size, 'group')]
  return { ...unsure, sentence: `Healthy: ${counts.join(', ')}.`, isHealthy: true }
}

export function hasController({ findings }: ClusterSnapshot): boolean {
  return !findings.some(({ kind }) => kind === 'no-controller')
}

function knowsGroups({ gaps, groups }: ClusterSnapshot): boolean {
  return !gaps.some(({ what }) => GROUP_GAPS.test(what)) && groups.values().every(isLagKnown)
}

/** Whether a group's lag is known, or it has no offsets and thus none. */
export function isLagKnown({ unread, hasNoOffsets }: GroupState): boolean {
  return unread !== null || hasNoOffsets === true
}

function leavesTopicsAvailable({ kind, severity }: Finding): boolean {
  return severity === 'warning' && !DOUBTS_TOPICS.has(kind)
}

function withAvailability({ message }: Finding): string {
  return `All topics are available, but ${message.replace(/^(The|Writes(?= to broker)|Topic|Group|Members|Broker|Connector) /, (word) => word.toLowerCase())}`
}
