import { Draw } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { AlterReplicaLogDirsApi, IncrementalAlterConfigsApi } from '@millrace/protocol'
import { SeededRandom } from '@millrace/runtime'
import { type AdminRequest, adminRequest } from '../../workload/administrator.ts'
import { hostOf } from '../plan/action.ts'
import type { Plan } from '../plan/plan.ts'
import type { SimNode } from '../cluster/sim-node.ts'

const PATHS = ['/data', '/more', '/third']
const BROKER_RESOURCE = 4
const SET = 0

/**
 * Builds a plan in which an operator moves replicas between each broker's three disks. One topic has a single replica,
 * so that replication cannot hide data loss.
 */
export function withDiskMoves(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`disks/${plan.seed}`))
  const properties = {
    ...plan.properties,
    'log.dirs': PATHS.join(),
    'replica.alter.log.dirs.io.max.bytes.per.second': String(draw.pick([50_000, 1_000_000, 1_000_000_000])),
  }
  const topics = plan.clients.topics.map((topic, at) => (at === 1 ? { ...topic, replicas: 1, minInSync: 1 } : topic))
  return { ...plan, properties, clients: { ...plan.clients, topics }, movesBetweenDisks: true }
}

/** Requests random moves between disks, including redirects and cancellations, and cordons disks. */
export class DiskOperator {
  private readonly draw: Draw
  private readonly horizonUs: number

  constructor({ seed, horizonUs }: Plan) {
    this.horizonUs = horizonUs
    this.draw = new Draw(new SeededRandom(`disk-operator/${seed}`))
  }

  next(image: ClusterImage, nowUs: number): AdminRequest | null {
    const { draw } = this
    const topics = [...image.topics.values()]
    if (topics.length === 0 || nowUs >= this.horizonUs) return null
    if (draw.chance(10)) return this.cordon(draw.pick([...image.brokers.keys()]))
    const dirs = Array.from({ length: draw.between(1, 3) }, () => {
      const { name, partitions } = draw.pick(topics)
      return { path: draw.pick(PATHS), topics: [{ name, partitions: [draw.between(0, partitions.length - 1)] }] }
    })
    return adminRequest(AlterReplicaLogDirsApi, { dirs })
  }

  private cordon(broker: number): AdminRequest {
    const configs = [{ name: 'cordoned.log.dirs', configOperation: SET, value: this.draw.pick(['', ...PATHS]) }]
    const resources = [{ resourceType: BROKER_RESOURCE, resourceName: String(broker), configs }]
    return adminRequest(IncrementalAlterConfigsApi, { resources, validateOnly: false })
  }
}

/**
 * Looks for an unfinished move between disks, files left over from a move, or a replica outside its assigned directory.
 * Returns a description of the first problem, or null if there is no problem.
 */
export function unfinishedDiskMove(nodes: readonly SimNode[], image: ClusterImage): string | null {
  for (const { id, running, machine } of nodes) {
    const [future] = running?.broker?.context.logDirMoves.futureReplicas() ?? []
    if (future !== undefined) return `${hostOf(id)} still moves ${future.topic}-${future.partition} to ${future.path}`
    const file = machine.storage.files.find((path) => path.includes('/future-replicas/'))
    if (file !== undefined) return `${hostOf(id)} still has ${file}`
    for (const { topicId, topic, partition, directory } of running?.broker?.inspection.replicas() ?? [])
      if (image.partition(topicId, partition)?.directories.includes(directory.directoryId) === false)
        return `${hostOf(id)} has ${topic}-${partition} outside its assigned directory`
  }
  return null
}
