import { BUDGETS } from '@millrace/base'
import { type BrokerContext, MetadataRefresh } from '@millrace/broker'
import {
  AddRaftVoterApi,
  AlterClientQuotasApi,
  AlterConfigsApi,
  AlterDemotionApi,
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
  EraseRecordsApi,
} from '@millrace/protocol'
import { ANONYMOUS } from '@millrace/security'
import type { Exchange } from '../connections/exchange.ts'
import {
  addVoterChanges,
  configChanges,
  demotionChanges,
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
  erasureChanges,
} from './topic-changes.ts'
import { type Change, type ChangeRecord, type Describe, NO_CHANGES } from './types.ts'

function entryFor<Request, Response>(
  api: Api<Request, Response>,
  describe: Describe<Request, Response>,
): [number, Describe<never, never>] {
  return [api.key, describe]
}

/** For each administrative API, the function that determines what a request has changed. */
const DESCRIBED: ReadonlyMap<number, Describe<never, never>> = new Map([
  entryFor(CreateTopicsApi, createTopicsChanges),
  entryFor(DeleteTopicsApi, deleteTopicsChanges),
  entryFor(CreatePartitionsApi, createPartitionsChanges),
  entryFor(AlterPartitionReassignmentsApi, reassignmentChanges),
  entryFor(ElectLeadersApi, electionChanges),
  entryFor(DeleteRecordsApi, deleteRecordsChanges),
  entryFor(EraseRecordsApi, erasureChanges),
  entryFor(AlterReplicaLogDirsApi, directoryChanges),
  entryFor(AlterConfigsApi, configChanges),
  entryFor(IncrementalAlterConfigsApi, configChanges),
  entryFor(UpdateFeaturesApi, featureChanges),
  entryFor(AlterDemotionApi, demotionChanges),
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

/**
 * The APIs that change the quorum's voters. A broker's metadata does not list the voters, so the change can be
 * determined only from the response.
 */
const NOT_IN_METADATA: ReadonlySet<number> = new Set([AddRaftVoterApi.key, RemoveRaftVoterApi.key])
/**
 * The maximum number of attempts to refresh the metadata. Each takes up to a second, so together they outlast a
 * controller election of a few seconds.
 */
const REFRESH_ATTEMPTS = 30

type Sender = Pick<Exchange, 'connection' | 'clientId' | 'api'>

/**
 * Determines what each administrative request has changed, and reports the changes to the `changed` callback, together
 * with the principal that made them.
 */
export class ChangeObserver {
  private readonly broker: BrokerContext
  private readonly changed: (record: ChangeRecord) => void
  private readonly metadata: MetadataRefresh
  /** The total size of the requests that `observeLate` is holding. */
  private lateBytes = 0

  constructor(broker: BrokerContext, changed: (record: ChangeRecord) => void) {
    this.broker = broker
    this.changed = changed
    this.metadata = new MetadataRefresh(broker)
  }

  /**
   * Starts observing a request. Call this before the request is served. `request` holds only the parts that passed
   * authorization.
   */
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
   * Observes a request that timed out, but that the controller may still have applied. Waits until this node's metadata
   * has caught up with the controller, and then checks which of the changes took effect. `success` builds the response
   * that the request would have received if it had succeeded.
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

  /** Calls `done` once the metadata is current, or after the last attempt if no controller responds. */
  private whenCurrent(done: () => void, attempts = REFRESH_ATTEMPTS): void {
    this.metadata.refresh((isCurrent) => {
      if (isCurrent || attempts <= 1) done()
      else this.whenCurrent(done, attempts - 1)
    })
  }

  /** Reports changes, attributing them to the sender of the request. */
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

  /** Runs `find` and returns null if it throws, because a failure to observe a request must not fail the request. */
  private tryOrNull<T>({ api }: Exchange, find: () => T): T | null {
    try {
      return find()
    } catch (error) {
      this.broker.world.log.error({ request: api.name, error }, 'cannot determine what a request changed')
      return null
    }
  }
}
