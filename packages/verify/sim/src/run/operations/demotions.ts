import { Draw } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { AlterDemotionApi } from '@millrace/protocol'
import { SeededRandom } from '@millrace/runtime'
import type { AdminRequest } from '../../workload/administrator.ts'
import { demotedBrokers } from '../../invariants/demotion-checks.ts'
import type { Plan } from '../plan/plan.ts'

const S = 1_000_000

/** Has an operator demote brokers during the faults. The periods may overlap, which the controller must refuse. */
export function withDemotions(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`demotions/${plan.seed}`))
  const demotions = Array.from({ length: draw.between(1, 4) }, () => {
    const fromUs = draw.between(0, plan.horizonUs)
    const node = draw.pick(plan.nodes.filter(({ broker }) => broker)).id
    return { node, fromUs, toUs: Math.min(plan.horizonUs, fromUs + draw.between(S, 20 * S)) }
  })
  return { ...plan, demotions }
}

/** Returns the request of `millrace cluster demote` or `promote`, which the operator repeats until it takes effect. */
export function demotionRequest({ demotions = [] }: Plan, image: ClusterImage, nowUs: number): AdminRequest | null {
  const wanted = demotions.filter(({ fromUs, toUs }) => fromUs <= nowUs && nowUs < toUs).map(({ node }) => node)
  const actual = demotedBrokers(image).flatMap(({ id, demotion }) => (demotion?.cause === 'manual' ? id : []))
  const id = actual.find((node) => !wanted.includes(node)) ?? wanted.find((node) => !actual.includes(node))
  if (id === undefined) return null
  const request = { brokerIds: [id], demoted: wanted.includes(id) }
  // The version is fixed, because brokers advertise this API only to Millrace's client.
  return { send: (connection, ended) => connection.request(AlterDemotionApi, 0, request, ended) }
}
