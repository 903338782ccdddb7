import {
  mergeLayers,
  parseBoolean,
  parseInteger,
  TOPIC_KEYS,
  topicConfigProblem,
  topicConfigValue,
} from '@millrace/settings'
import type { ConfigKey, Properties } from '@millrace/settings'
import type { ClusterImage } from '../image/image.ts'
import { recoveringNode } from '../tiering/restore-state.ts'

const MIN_ISR = 'min.insync.replicas'
const UNCLEAN = 'unclean.leader.election.enable'

/**
 * Returns a topic's `min.insync.replicas`, before {@link neededInSync} caps it at the number of replicas. The value is
 * the topic's setting, or else the cluster-wide setting, or else 1. A broker's properties file is never consulted,
 * because the ELR is correct only if every leader uses the same value.
 *
 * It is 1 until a recovery admits clients, because the survivor must end the former cluster's transactions alone.
 */
export function minInsyncReplicas(image: ClusterImage, topic: string): number {
  if (recoveringNode(image) !== null) return 1
  return effectiveMinIsr(image.configs({ kind: 'topic', name: topic }), image.configs({ kind: 'broker', name: '' }))
}

/** As {@link minInsyncReplicas}, for settings that may not be in an image yet. */
export function effectiveMinIsr(topic: Properties, clusterWide: Properties): number {
  const text = topic.get(MIN_ISR) ?? clusterWide.get(MIN_ISR)
  return text === undefined || topicConfigProblem(MIN_ISR, text) !== null ? 1 : parseInteger(text)
}

/** Whether a replica that lacks acknowledged records may be elected when no complete replica is available. */
export function allowsUncleanElection(topic: Properties, clusterWide: Properties, properties: Properties): boolean {
  const { value } = topicConfigValue(TOPIC_KEYS.get(UNCLEAN) as ConfigKey, topic, mergeLayers(clusterWide, properties))
  return parseBoolean(value)
}
