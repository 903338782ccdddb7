import { AddPartitionsToTxnApi, WriteTxnMarkersApi } from '@millrace/protocol'
import { MetadataRefresh } from '../controller-link/metadata-refresh.ts'
import type { ProducerIdBlocks } from '../controller-link/producer-id-blocks.ts'
import type { GroupCoordinator } from '../coordinators/groups/group-coordinator.ts'
import type { CoordinatedReplica } from '../coordinators/runtime/coordinated-replica.ts'
import type { CoordinatorBroker } from '../coordinators/runtime/coordinator.ts'
import { TransactionCoordinator } from '../coordinators/transactions/transaction-coordinator.ts'
import type { Replicas } from '../types.ts'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'
import { writeMarkers } from './marker-requests.ts'
import { MarkerWriter } from './marker-writer.ts'
import { type Verification, TransactionVerifier } from './transaction-verifier.ts'
import { addPartitions } from './partition-requests.ts'
import type { Transactions } from './types.ts'

export interface TransactionServicesParts {
  readonly broker: CoordinatorBroker
  readonly requests: BrokerRequests
  readonly producerIds: ProducerIdBlocks
  readonly groups: GroupCoordinator
  readonly replicas: Replicas
}

/** Both sides of transactions on this broker: their coordinator, and what partition leaders and coordinators ask of each other. */
export class TransactionServices {
  readonly coordinator: TransactionCoordinator
  private readonly verifier: TransactionVerifier

  constructor({ broker, requests, producerIds, groups, replicas }: TransactionServicesParts) {
    const { world, image } = broker
    const endTransactions: Transactions['writeMarkers'] = (request, respond) =>
      writeMarkers({ replicas, groups }, request, respond)
    const markers = new MarkerWriter(world, image, requests, new MetadataRefresh(broker))
    const coordinator = new TransactionCoordinator({ broker, producerIds, markers, endTransactions })
    requests.serve(AddPartitionsToTxnApi, (request, respond) => addPartitions(coordinator, request, respond))
    requests.serve(WriteTxnMarkersApi, endTransactions)
    this.coordinator = coordinator
    this.verifier = new TransactionVerifier(world, requests, (transactionalId) => coordinator.homeOf(transactionalId))
  }

  ask(verification: Verification): void {
    this.verifier.ask(verification)
  }

  replicaChanged(replica: CoordinatedReplica): void {
    this.coordinator.replicaChanged(replica)
  }

  end(): void {
    this.coordinator.end()
  }
}
