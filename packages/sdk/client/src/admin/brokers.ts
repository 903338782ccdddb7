import { ErrorCode } from '@millrace/base'
import { DescribeClusterApi, MetadataApi, UnregisterBrokerApi } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { isUnsupported } from '../errors.ts'
import type { AdminCall, CallOptions } from './calls.ts'
import { metadataRequest } from './topics.ts'

/** A broker with its advertised address. */
export interface BrokerDescription {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** Whether the broker is registered but not currently serving clients. */
  readonly fenced: boolean
}

/** A cluster with its brokers, sorted by id. */
export interface ClusterDescription {
  readonly clusterId: string
  /** The broker to which changes are sent; with KRaft this is any broker. -1 if there is none. */
  readonly controllerId: number
  readonly brokers: readonly BrokerDescription[]
}

/** Options of `describeCluster`. */
export interface DescribeClusterOptions extends CallOptions {
  /** Also lists brokers that are registered but fenced. Brokers before Kafka 4.0 ignore it. */
  readonly includeFenced?: boolean
}

export async function describeCluster(call: AdminCall, includeFenced = false): Promise<ClusterDescription> {
  const cluster = await requestDescription(call, { includeFenced }).catch((error: unknown) => {
    if (isUnsupported(error)) return describeFromMetadata(call)
    throw error
  })
  return { ...cluster, brokers: cluster.brokers.toSorted((a, b) => a.id - b.id) }
}

/** The bit field of the operations on the cluster for which the client is authorized. */
export async function clusterOperations(call: AdminCall): Promise<number> {
  const request = { includeClusterAuthorizedOperations: true, endpointType: 1, includeFencedBrokers: false }
  const response = await call.sendToAny(DescribeClusterApi, request)
  checkResponse(response, 'cluster')
  return response.clusterAuthorizedOperations
}

/** Describes the cluster with a Metadata request, for brokers without the DescribeCluster API. */
async function describeFromMetadata(call: AdminCall): Promise<ClusterDescription> {
  const response = await call.sendToAny(MetadataApi, metadataRequest([]))
  checkResponse(response, 'cluster')
  const brokers = response.brokers.map(({ nodeId, host, port, rack }) => ({
    id: nodeId,
    host,
    port,
    rack,
    fenced: false,
  }))
  return { clusterId: response.clusterId ?? '', controllerId: response.controllerId, brokers }
}

async function requestDescription(call: AdminCall, { includeFenced = false }): Promise<ClusterDescription> {
  const response = await call.sendToAny(DescribeClusterApi, (version) => ({
    includeClusterAuthorizedOperations: false,
    endpointType: 1,
    includeFencedBrokers: includeFenced && version >= 2,
  }))
  checkResponse(response, 'cluster')
  const brokers = response.brokers.map(({ brokerId, host, port, rack, isFenced }) => ({
    id: brokerId,
    host,
    port,
    rack,
    fenced: isFenced,
  }))
  const { clusterId, controllerId } = response
  return { clusterId, controllerId, brokers }
}

export function unregisterBroker(call: AdminCall, id: number): Promise<void> {
  return call.mutate(`broker ${id}`, UnregisterBrokerApi, { brokerId: id }, ErrorCode.BROKER_ID_NOT_REGISTERED)
}
