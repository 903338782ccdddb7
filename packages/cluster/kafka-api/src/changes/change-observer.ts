import { BUDGETS } from '@millrace/base'
import { type BrokerContext, MetadataRefresh } from '@millrace/broker'
import {
  AddRaftVoterApi,
  AlterClientQuotasApi,
  AlterConfigsApi,
  AlterPartitionReassignmentsApi,
  AlterReplicaLogDirsApi,
  AlterShareGroupOffsetsApi,
  AlterUserScramCredentialsApi,
  type Api,
  CreateAclsApi,
  CreatePartitionsApi,
  CreateTopicsApi,
  DeleteAclsApi,
  DeleteGroupsApi,
  DeleteRecordsApi,
  DeleteShareGroupOffsetsApi,
  DeleteTopicsApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
  OffsetCommitApi,
  OffsetDeleteApi,
  RemoveRaftVoterApi,
  UnregisterBrokerApi,
  UpdateFeaturesApi,
  WriteTxnMarkersApi,
} from '@millrace/protocol'
import { ANONYMOUS } from '@millrace/security'
import type { Exchange } from '../connections/exchange.ts'
import {
  addVoterChanges,
  configChanges,
  featureChanges,
  removeVoterChanges,
  unregisterChanges,
} from './cluster-changes.ts'
import {
  alterShareOffsetsChanges,
  deleteGroupsChanges,
  deleteShareOffsetsChanges,
  markerChanges,
  offsetCommitChanges,
  offsetDeleteChanges,
} from './group-changes.ts'
import { createAclsChanges, deleteAclsChanges, quotaChanges, userChanges } from './security-changes.ts'
import {
  createPartitionsChanges,
  createTopicsChanges,
  deleteRecordsChanges,
  deleteTopicsChanges,
  directoryChanges,
  electionChanges,
  reassignmentChanges,
} from './topic-changes.ts'
import { type Change, type ChangeRecord, type Describe, NO_CHANGES } from './types.ts'

function entryFor<Request, Response>(
  api: Api<Request, Response>,
  describe: Describe<Request, Response>,
): [number, Describe<never, never>] {
  return [api.key, describe]
}

/** How the changes of each administrative request are found. */
const DESCRIBED: ReadonlyMap<number, Describe<never, never>> = new Map([
  entryFor(CreateTopicsApi, createTopicsChanges),
  entryFor(DeleteTopicsApi, deleteTopicsChanges),
  entryFor(CreatePartitionsApi, createPartitionsChanges),
  entryFor(AlterPartitionReassignmentsApi, reassignmentChanges),
  entryFor(ElectLeadersApi, electionChanges),
  entryFor(DeleteRecordsApi, deleteRecordsChanges),
  entryFor(AlterReplicaLogDirsApi, directoryChanges),
  entryFor(AlterConfigsApi, configChanges),
  entryFor(IncrementalAlterConfigsApi, configChanges),
  entryFor(UpdateFeaturesApi, featureChanges),
  entryFor(UnregisterBrokerApi, unregisterChanges),
  entryFor(AddRaftVoterApi, addVoterChanges),
  entryFor(RemoveRaftVoterApi, removeVoterChanges),
  entryFor(CreateAclsApi, createAclsChanges),
  entryFor(DeleteAclsApi, deleteAclsChanges),
  entryFor(AlterClientQuotasApi, quotaChanges),
  entryFor(AlterUserScramCredentialsApi, userChanges),
  entryFor(DeleteGroupsApi, deleteGroupsChanges),
  entryFor(OffsetDeleteApi, offsetDeleteChanges),
  entryFor(OffsetCommitApi, offsetCommitChanges),
  entryFor(AlterShareGroupOffsetsApi, alterShareOffsetsChanges),
  entryFor(DeleteShareGroupOffsetsApi, deleteShareOffsetsChanges),
  entryFor(WriteTxnMarkersApi, markerChanges),
])

/** Brokers do not know the voters, so only a response shows what has changed. */
const NOT_IN_METADATA: ReadonlySet<number> = new Set([AddRaftVoterApi.key, RemoveRaftVoterApi.key])
/** Each takes up to a second. A controller is usually elected in a few. */
const REFRESH_ATTEMPTS = 30

type Sender = Pick<Exchange, 'connection' | 'clientId' | 'api'>

/** Determines what administrative requests have changed, and reports the changes and their principal to `changed`. */
export class ChangeObserver {
  private readonly broker: BrokerContext
  private readonly changed: (record: ChangeRecord) => void
  private readonly metadata: MetadataRefresh
  /** The size of the requests in `observeLate`. */
  private lateBytes = 0

  constructor(broker: BrokerContext, changed: (record: ChangeRecord) => void) {
    this.broker = broker
    this.changed = changed
    this.metadata = new MetadataRefresh(broker)
  }

  /** Call it before the request is served. `request` is its allowed part. */
  observe(exchange: Exchange, request: unknown): void {
    const describe = DESCRIBED.get(exchange.api.key)
    if (describe === undefined || (request as { readonly validateOnly?: boolean }).validateOnly === true) return
    const findChanges = this.tryOrNull(exchange, () => describe(request as never, this.broker))
    if (findChanges === null || findChanges === NO_CHANGES) return
    exchange.onResponse = (response) => {
      const changes = this.tryOrNull(exchange, () => findChanges(response)) ?? []
      this.report(exchange, changes)
    }
  }

  /**
   * The controller did not respond within the timeout, which the client chooses, but may have applied the request. `success` is the response if it has. It is
   * compared with the metadata once this node has caught up with the controller.
   */
  observeLate(exchange: Exchange, success: () => unknown): void {
    const { onResponse, api, chargedBytes } = exchange
    exchange.onResponse = null
    if (onResponse === null || NOT_IN_METADATA.has(api.key)) return
    if (this.lateBytes + chargedBytes > BUDGETS.lateChangeBytes)
      return this.broker.world.log.warn(
        { request: api.name },
        'too many requests timed out to determine what they changed',
      )
    this.lateBytes += chargedBytes
    this.whenCurrent(() => {
      this.lateBytes -= chargedBytes
      onResponse(success() as never)
    })
  }

  /** If no controller responds, the metadata is used as it is after the last attempt. */
  private whenCurrent(done: () => void, attempts = REFRESH_ATTEMPTS): void {
    this.metadata.refresh((isCurrent) => {
      if (isCurrent || attempts <= 1) done()
      else this.whenCurrent(done, attempts - 1)
    })
  }

  /** The sender of this request has made these changes. */
  report({ connection, clientId, api }: Sender, changes: readonly Change[]): void {
    if (changes.length === 0) return
    const { principal, host } = connection.caller
    this.changed({
      time: new Date(this.broker.world.clock.wallMs()).toISOString(),
      node: this.broker.config.nodeId,
      user: principal === ANONYMOUS ? null : principal.name,
      host,
      clientId,
      request: api.name,
      changes,
    })
  }

  /** The request itself must not fail because of an error here. */
  private tryOrNull<T>({ api }: Exchange, find: () => T): T | null {
    try {
      return find()
    } catch (error) {
      this.broker.world.log.error({ request: api.name, error }, 'cannot determine what a request changed')
      return null
    }
  }
}
