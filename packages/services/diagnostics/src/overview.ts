import { pluralize } from '@millrace/base'
import type { Finding } from './finding.ts'
import type { ClusterSnapshot } from './snapshot.ts'

/** The headline of the overview. */
export interface Overview {
  /** A sentence that states the worst finding and its cause, or says that the cluster is healthy. */
  readonly sentence: string
  /** The suggested fix, or null if there is nothing to do but wait. */
  readonly fix: string | null
  /** The finding behind the sentence; null if the cluster is healthy. */
  readonly finding: Finding | null
  /** The remaining findings, worst first. */
  readonly others: readonly Finding[]
}

/** The kinds of findings that make some topics unavailable. */
const STOPS_TOPICS: ReadonlySet<Finding['kind']> = new Set([
  'no-leader',
  'writes-refused',
  'disk-failed',
  'topic-missing',
  'topic-closed',
])

/** Summarizes the health of the cluster in one sentence, using only what the cluster reports. */
export function buildOverview({ findings, brokers, topics, groups }: ClusterSnapshot): Overview {
  const [finding, ...others] = findings
  if (finding !== undefined) return { sentence: headline(finding), fix: finding.fix, finding, others }
  const counts = [pluralize(brokers.length, 'broker'), pluralize(topics.size, 'topic'), pluralize(groups.size, 'group')]
  return { sentence: `Healthy: ${counts.join(', ')}.`, fix: null, finding: null, others }
}

/** Returns a finding's headline. For a warning, it first says what still works. */
function headline({ kind, severity, message }: Finding): string {
  if (severity === 'problem' || kind === 'acl-missing' || STOPS_TOPICS.has(kind)) return message
  return `All topics are available, but ${message.replace(/^(The|Writes(?= to broker)|Topic|Group|Members|Broker|Connector) /, (word) => word.toLowerCase())}`
}
