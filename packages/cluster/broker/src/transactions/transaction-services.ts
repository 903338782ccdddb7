import type { Accepted, PeerStream, Refusal } from '@millrace/base'
import { AddPartitionsToTxnApi, WriteTxnMarkersApi } from '@millrace/protocol'
import type { Hello } from '@millrace/rpc'
import type { Membership } from '../controller-link/membership.ts'
import { MetadataRefresh } from '../controller-link/metadata-refresh.ts'
import type { ProducerIdBlocks } from '../controller-link/producer-id-blocks.ts'
import type { GroupCoordinator } from '../coordinators/groups/group-coordinator.ts'
import type { CoordinatedReplica } from '../coordinators/runtime/coordinated-replica.ts'
import type { CoordinatorBroker } from '../coordinators/runtime/coordinator.ts'
import { TransactionCoordinator } from '../coordinators/transactions/transaction-coordinator.ts'
import type { Replicas } from '../types.ts'
import { BrokerRequests } from './broker-requests.ts'
import { writeMarkers } from './marker-requests.ts'
import { MarkerWriter } from './marker-writer.ts'
import { type Verification, TransactionVerifier } from './transaction-verifier.ts'
import { addPartitions } from './partition-requests.ts'
import type { Transactions } from './types.ts'

export interface TransactionServicesParts {
  readonly broker: CoordinatorBroker
  readonly membership: Membership
  readonly producerIds: ProducerIdBlocks
  readonly groups: GroupCoordinator
  readonly replicas: Replicas
}

/** Both sides of transactions on this broker: their coordinator, and what partition leaders and coordinators ask of each other. */
export class TransactionServices {
  readonly coordinator: TransactionCoordinator
  private readonly requests: BrokerRequests
  private readonly verifier: TransactionVerifier

  constructor({ broker, membership, producerIds, groups, replicas }: TransactionServicesParts) {
    const { world, image, config } = broker
    const requests = new BrokerRequests(world, membership, config.nodeId)
    const endTransactions: Transactions['writeMarkers'] = (request, respond) =>
      writeMarkers({ replicas, groups }, request, respond)
    const markers = new MarkerWriter(world, image, requests, new MetadataRefresh(broker))
    const coordinator = new TransactionCoordinator({ broker, producerIds, markers, endTransactions })
    requests.serve(AddPartitionsToTxnApi, (request, respond) => addPartitions(coordinator, request, respond))
    requests.serve(WriteTxnMarkersApi, endTransactions)
    this.coordinator = coordinator
    this.requests = requests
    this.verifier = new TransactionVerifier(world, requests, (transactionalId) => coordinator.homeOf(transactionalId))
  }

  ask(verification: Verification): void {
    this.verifier.ask(verification)
  }

  accept(hello: Hello, stream: PeerStream): Accepted | Refusal {
    return this.requests.accept(hello, stream)
  }

  replicaChanged(replica: CoordinatedReplica): void {
    this.coordinator.replicaChanged(replica)
  }

  end(): void {
    this.coordinator.end()
    this.requests.end()
  }
}
