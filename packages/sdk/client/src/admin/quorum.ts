import { argument, ErrorCode } from '@millrace/base'
import { AddRaftVoterApi, DescribeQuorumApi, type DescribeQuorumResponse, RemoveRaftVoterApi } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { check } from '../options.ts'
import { namedArguments, options as limits } from './arguments.ts'
import type { AdminCalls, CallOptions } from './calls.ts'

const { listOf, objectOf, text, integerAtLeast } = argument

/** A node that replicates the metadata log. */
export interface QuorumReplica {
  readonly id: number
  /** The ID of the node's metadata log directory, or the zero UUID (22 `A` characters) if the node has no such ID. */
  readonly directoryId: string
  readonly logEndOffset: number
  /** When the node last fetched from the leader, in milliseconds since the Unix epoch, or -1 if unknown. */
  readonly lastFetch: number
  /** When the node was last caught up with the leader, in milliseconds since the Unix epoch, or -1 if unknown. */
  readonly lastCaughtUp: number
}

/** The controller quorum, which stores the cluster's metadata. */
export interface QuorumDescription {
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly highWatermark: number
  readonly voters: readonly QuorumReplica[]
  /** The brokers, and the controllers that do not vote. */
  readonly observers: readonly QuorumReplica[]
  /** The addresses of the voters. Empty if the broker does not report them (before Kafka 3.9). */
  readonly nodes: readonly { readonly id: number; readonly listeners: readonly QuorumListener[] }[]
}

/** An address of a controller. */
export interface QuorumListener {
  readonly name: string
  readonly host: string
  readonly port: number
}

/** A controller, identified by its node ID and the ID of its metadata log directory (see `meta.properties`). */
export interface Voter {
  readonly id: number
  readonly directoryId: string
}

const METADATA = '__cluster_metadata'
const RESPONSE_TIMEOUT_MS = 5_000

/** Describes the controller quorum, and changes its voters. */
export class QuorumAdmin {
  private readonly calls: AdminCalls

  constructor(calls: AdminCalls) {
    this.calls = calls
  }

  /** Describes the controller quorum: its leader, and how far its voters and observers have replicated the log. */
  async describe(options: CallOptions = {}): Promise<QuorumDescription> {
    check('admin.quorum.describe', QUORUM.describe, { options })
    const request = { topics: [{ topicName: METADATA, partitions: [{ partitionIndex: 0 }] }] }
    return this.calls.retry(options, 'metadata quorum', async (call) => {
      // Send the request to any broker, because the cached controller may have failed. Every broker forwards this
      // request to the active controller.
      const response = await call.sendToAny(
        DescribeQuorumApi,
        request,
        Math.min(call.requestTimeoutMs, RESPONSE_TIMEOUT_MS),
      )
      checkResponse(response, 'metadata quorum')
      const [partition] = response.topics[0]?.partitions ?? []
      checkResponse(partition, 'metadata quorum')
      const { currentVoters, observers, leaderId, leaderEpoch, highWatermark } = partition as Partition
      const nodes = response.nodes.map(({ nodeId, listeners }) => ({ id: nodeId, listeners }))
      const [voters, others] = [currentVoters.map(replica), observers.map(replica)]
      return { leaderId, leaderEpoch, highWatermark, voters, observers: others, nodes }
    })
  }

  /** Adds a running controller to the voters. The cluster must have a dynamic quorum (kraft.version 1). */
  async addVoter(
    voter: Voter & { readonly listeners: readonly QuorumListener[] },
    options: CallOptions = {},
  ): Promise<void> {
    check('admin.quorum.addVoter', QUORUM.addVoter, { voter, options })
    const { id, directoryId, listeners } = voter
    await this.calls.run(options, (call) => {
      const voterRequest = { clusterId: null, voterId: id, voterDirectoryId: directoryId }
      const request = { ...voterRequest, timeoutMs: call.requestTimeoutMs, listeners, ackWhenCommitted: true }
      return call.mutate(`voter ${id}`, AddRaftVoterApi, request, ErrorCode.DUPLICATE_VOTER)
    })
  }

  /** Removes a controller from the voters. */
  async removeVoter(voter: Voter, options: CallOptions = {}): Promise<void> {
    check('admin.quorum.removeVoter', QUORUM.removeVoter, { voter, options })
    const { id, directoryId } = voter
    const request = { clusterId: null, voterId: id, voterDirectoryId: directoryId }
    await this.calls.run(options, (call) =>
      call.mutate(`voter ${id}`, RemoveRaftVoterApi, request, ErrorCode.VOTER_NOT_FOUND),
    )
  }
}

type Partition = DescribeQuorumResponse['topics'][number]['partitions'][number]

function replica(state: Partition['currentVoters'][number]): QuorumReplica {
  return {
    id: state.replicaId,
    directoryId: state.replicaDirectoryId,
    logEndOffset: state.logEndOffset,
    lastFetch: state.lastFetchTimestamp,
    lastCaughtUp: state.lastCaughtUpTimestamp,
  }
}

const voterFields = { id: integerAtLeast(0), directoryId: text }
const listener = { name: text, host: text, port: integerAtLeast(1) }
const QUORUM = {
  describe: namedArguments({ options: limits }),
  addVoter: namedArguments({
    voter: objectOf<Voter & { readonly listeners: readonly QuorumListener[] }>(
      'an object with id, directoryId and listeners',
      {
        ...voterFields,
        listeners: listOf(objectOf<QuorumListener>('an address', listener), 'a list of { name, host, port }'),
      },
    ),
    options: limits,
  }),
  removeVoter: namedArguments({
    voter: objectOf<Voter>('an object with id and directoryId', voterFields, { open: true }),
    options: limits,
  }),
}
