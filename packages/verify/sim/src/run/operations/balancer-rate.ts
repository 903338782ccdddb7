import { balancerState, type ClusterImage } from '@millrace/metadata'
import { IncrementalAlterConfigsApi } from '@millrace/protocol'
import { type AdminRequest, adminRequest } from '../../workload/administrator.ts'

const BROKER_RESOURCE = 4
const SET = 0
const DEFAULT_RATE = 33_554_432

/** How long after the last fault the operator looks at the balancer's moves. */
export const BALANCER_PATIENCE_US = 45_000_000

/** Whether moves are running at a lowered rate. They never finish if the clients write faster than that. */
export function hasSlowMoves(image: ClusterImage): boolean {
  const { moves, bytesPerSecond } = balancerState(image)
  return moves.size > 0 && bytesPerSecond < DEFAULT_RATE
}

/** Returns the request that raises the balancer's rate, which the operator repeats until it takes effect. */
export function balancerRateRequest(image: ClusterImage): AdminRequest | null {
  if (!hasSlowMoves(image)) return null
  const configs = [{ name: 'auto.balance.bytes.per.second', configOperation: SET, value: String(DEFAULT_RATE) }]
  const resources = [{ resourceType: BROKER_RESOURCE, resourceName: '', configs }]
  return adminRequest(IncrementalAlterConfigsApi, { resources, validateOnly: false })
}
