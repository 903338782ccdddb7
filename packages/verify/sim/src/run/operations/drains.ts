import type { ClusterImage, PartitionImage } from '@millrace/metadata'
import { AlterPartitionReassignmentsApi, IncrementalAlterConfigsApi, UnregisterBrokerApi } from '@millrace/protocol'
import { type AdminRequest, adminRequest } from '../../workload/administrator.ts'
import type { Cluster } from '../cluster/cluster.ts'

const TIMEOUT_MS = 5_000
const BROKER_RESOURCE = 4
const SET = 0
const DELETE = 1
const CORDON = 'cordoned.log.dirs'

/** Drains, stops and unregisters brokers, like an operator who runs `millrace cluster drain --remove`. */
export class Drains {
  private readonly cluster: Cluster
  private readonly leaving = new Set<number>()

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /** Whether the remaining brokers can satisfy every partition's replication factor. */
  mayLeave(id: number, image: ClusterImage): boolean {
    const others = [...image.brokers.keys()].filter((other) => other !== id && !this.leaving.has(other)).length
    const factors = [...image.topics.values()].flatMap(({ partitions }) =>
      partitions.map((partition) => partition.replicas.length),
    )
    return image.brokers.has(id) && !this.leaving.has(id) && factors.every((factor) => factor <= others)
  }

  begin(id: number): void {
    this.leaving.add(id)
  }

  /** Brings a broker back, whether or not its removal has completed. */
  end(id: number): void {
    if (this.leaving.delete(id)) this.cluster.bringBack(id)
  }

  endAll(): void {
    for (const id of this.leaving) this.end(id)
  }

  next(image: ClusterImage): AdminRequest | null {
    for (const { id } of this.cluster.nodes) {
      const isCordoned = image.configs({ kind: 'broker', name: String(id) }).has(CORDON)
      const request = this.leaving.has(id)
        ? this.removal(id, image, isCordoned)
        : isCordoned
          ? cordon(id, DELETE)
          : null
      if (request !== null) return request
    }
    return null
  }

  private removal(id: number, image: ClusterImage, isCordoned: boolean): AdminRequest | null {
    const broker = image.brokers.get(id)
    if (broker === undefined) return null
    if (!isCordoned) return cordon(id, SET)
    const partitions = [...image.partitionsOf(id)]
    const next = partitions.find(({ removingReplicas }) => !removingReplicas.includes(id))
    if (next !== undefined) return this.move(next, id, image)
    if (partitions.length > 0) return null
    const isStopped = this.cluster.node(id).incarnation === null
    if (!isStopped) this.cluster.stop(id, Number.POSITIVE_INFINITY)
    return isStopped && broker.fenced ? adminRequest(UnregisterBrokerApi, { brokerId: id }) : null
  }

  private move(partition: PartitionImage, id: number, { brokers }: ClusterImage): AdminRequest | null {
    const { topic, replicas } = partition
    const others = [...brokers.values()].filter(
      (candidate) => !replicas.includes(candidate.id) && !this.leaving.has(candidate.id),
    )
    const target = others.find(({ fenced }) => !fenced) ?? others[0]
    if (target === undefined) return null
    const wanted = replicas.map((replica) => (replica === id ? target.id : replica))
    const topics = [{ name: topic, partitions: [{ partitionIndex: partition.partition, replicas: wanted }] }]
    return adminRequest(AlterPartitionReassignmentsApi, {
      timeoutMs: TIMEOUT_MS,
      allowReplicationFactorChange: true,
      topics,
    })
  }
}

function cordon(id: number, configOperation: number): AdminRequest {
  const configs = [{ name: CORDON, configOperation, value: configOperation === SET ? '*' : null }]
  const resources = [{ resourceType: BROKER_RESOURCE, resourceName: String(id), configs }]
  return adminRequest(IncrementalAlterConfigsApi, { resources, validateOnly: false })
}
