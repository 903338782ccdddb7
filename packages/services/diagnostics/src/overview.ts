import { countOf } from '@millrace/base'
import type { Finding } from './finding.ts'
import type { ClusterSnapshot } from './snapshot.ts'

/** What the overview says first. */
export interface Overview {
  /** The worst fact with its cause, or that all is well. */
  readonly sentence: string
  /** What to do; null if nothing, or if only waiting helps. */
  readonly fix: string | null
  /** The finding of the sentence; null if all is well. */
  readonly finding: Finding | null
  /** The worst first. */
  readonly others: readonly Finding[]
}

/** While one of these lasts, not all topics work. */
const STOPS_TOPICS: ReadonlySet<Finding['kind']> = new Set(['no-leader', 'writes-refused', 'disk-failed'])

/** Says in a sentence how the cluster is. It says only what the cluster knows. */
export function overviewOf({ findings, brokers, topics, groups }: ClusterSnapshot): Overview {
  const [finding, ...others] = findings
  if (finding !== undefined) return { sentence: sentenceOf(finding), fix: finding.fix, finding, others }
  const counts = [countOf(brokers.length, 'broker'), countOf(topics.size, 'topic'), countOf(groups.size, 'group')]
  return { sentence: `All is well: ${counts.join(', ')}.`, fix: null, finding: null, others }
}

/** What only threatens begins with what still works. */
function sentenceOf({ kind, severity, message }: Finding): string {
  if (severity === 'problem' || STOPS_TOPICS.has(kind)) return message
  return `All topics work, but ${message.replace(/^(The|Topic|Group|Members|Broker|Connector) /, (word) => word.toLowerCase())}`
}
