import { BrokenInvariant, ErrorCode, LIMITS } from '@millrace/base'
import {
  AlterDemotionApi,
  apiByKey,
  DescribeBrokerHealthApi,
  RestoreMetadataApi,
  UpdateErasuresApi,
} from '@millrace/protocol'
import type { Api } from '@millrace/protocol'
import { decode, DecodeError, EncodeError, encodeToBytes } from '@millrace/codec'
import { DecisionTooLarge, NOT_APPLIED } from '../proposals.ts'
import type { Proposals } from '../proposals.ts'
import { createAcls, deleteAcls } from './acls.ts'
import { describeQuorum, unregisterBroker, updateFeatures } from './cluster.ts'
import { alterConfigs, incrementalAlterConfigs } from './configs.ts'
import type { AdminDeps, AdminHandler, Reply } from './handler.ts'
import { MutationQuotas } from './mutation-quota.ts'
import { alterPartitionReassignments, electLeaders, listPartitionReassignments } from './partitions.ts'
import { alterClientQuotas } from './quotas.ts'
import { restoreMetadata } from './restore.ts'
import { alterUserScramCredentials } from './scram-credentials.ts'
import { createPartitions, createTopics, deleteTopics } from './topics.ts'
import { addRaftVoter, removeRaftVoter } from './voters.ts'
import { alterDemotion, describeBrokerHealth } from './demotions.ts'
import { updateErasures } from './erasures.ts'

/** A client's request that a broker forwarded: the body without the header. */
export interface Forwarded {
  readonly apiKey: number
  readonly apiVersion: number
  readonly clientId: string
  /** The client's principal, such as `User:alice`. Empty for the broker's own requests. */
  readonly principal: string
  readonly body: Uint8Array
}

/**
 * The response to a forwarded request. On an error, `body` is empty.
 *
 * REQUEST_TIMED_OUT means that the next controller may still apply the request. Any other error means that nothing
 * changed. After NOT_CONTROLLER, the broker retries with the next controller.
 */
export interface ForwardResponse {
  readonly error: ErrorCode
  readonly index: number
  readonly body: Uint8Array
}

const HANDLERS: ReadonlyMap<number, AdminHandler<never, unknown>> = new Map<number, AdminHandler<never, unknown>>([
  [19, createTopics],
  [20, deleteTopics],
  [30, createAcls],
  [31, deleteAcls],
  [33, alterConfigs],
  [37, createPartitions],
  [43, electLeaders],
  [44, incrementalAlterConfigs],
  [45, alterPartitionReassignments],
  [46, listPartitionReassignments],
  [49, alterClientQuotas],
  [51, alterUserScramCredentials],
  [55, describeQuorum],
  [57, updateFeatures],
  [64, unregisterBroker],
  [80, addRaftVoter],
  [81, removeRaftVoter],
  [RestoreMetadataApi.key, restoreMetadata],
  [DescribeBrokerHealthApi.key, describeBrokerHealth],
  [AlterDemotionApi.key, alterDemotion],
  [UpdateErasuresApi.key, updateErasures],
])

/**
 * The handlers that read the quorum's state directly, bypassing `Proposals.submit`. Leadership must be confirmed before
 * they run.
 */
const QUORUM_HANDLERS: ReadonlySet<unknown> = new Set([
  describeQuorum,
  describeBrokerHealth,
  addRaftVoter,
  removeRaftVoter,
])

/** The estimated memory overhead of a queued request, in addition to its body. */
const WAITING_OVERHEAD_BYTES = 512
const NO_BODY = new Uint8Array(0)
/** The largest response that fits into a message between nodes. */
const MAX_BODY_BYTES = 15 * 1024 * 1024

/** Handles the admin requests of Kafka clients. */
export class Admin {
  private readonly proposals: Proposals
  private readonly deps: AdminDeps
  private readonly mutationQuotas: MutationQuotas

  constructor(proposals: Proposals, deps: AdminDeps) {
    this.proposals = proposals
    this.deps = deps
    this.mutationQuotas = new MutationQuotas(deps)
  }

  handle(forwarded: Forwarded, respond: (response: ForwardResponse) => void): void {
    const { apiKey, apiVersion, body } = forwarded
    const api = apiByKey(apiKey)
    const handler = HANDLERS.get(apiKey)
    const refuse = (error: ErrorCode): void => respond({ error, index: -1, body: NO_BODY })
    if (api === undefined || handler === undefined || apiVersion < api.versions[0] || apiVersion > api.versions[1])
      return refuse(ErrorCode.UNSUPPORTED_VERSION)
    const request = tryDecode(api, apiVersion, body)
    if (request === null) return refuse(ErrorCode.INVALID_REQUEST)
    const reply: Reply<unknown> = (response, index) => {
      // Index 0 tells the broker that the request was not applied and is safe to retry.
      if (response === null && index === NOT_APPLIED)
        return respond({ error: ErrorCode.NOT_CONTROLLER, index: 0, body: NO_BODY })
      if (response === null) return refuse(ErrorCode.REQUEST_TIMED_OUT)
      const encoded = this.tryEncode(api, apiVersion, response)
      if (encoded === null || encoded.length > MAX_BODY_BYTES) refuse(ErrorCode.UNKNOWN_SERVER_ERROR)
      else respond({ error: ErrorCode.NONE, index, body: encoded })
    }
    // If the handler throws, no metadata has changed, so fail only this request. If we crashed instead, the client's
    // retry would crash the next controller too.
    const failed = (error: unknown): void => {
      if (error instanceof BrokenInvariant) throw error
      this.deps.log.error({ api: api.name, error }, 'the controller failed to handle a request')
      refuse(error instanceof DecisionTooLarge ? ErrorCode.POLICY_VIOLATION : ErrorCode.UNKNOWN_SERVER_ERROR)
    }
    const { proposals } = this
    const submit: Proposals['submit'] = (change, callback, options) =>
      proposals.submit(change, callback, { failed, ...options })
    const run = (): void => {
      try {
        const mutationQuota = this.mutationQuotas.of(forwarded)
        handler({ ...this.deps, proposals: { submit }, mutationQuota }, request as never, reply, apiVersion)
      } catch (error) {
        failed(error)
      }
    }
    const dropped = (): void => reply(null, NOT_APPLIED)
    if (QUORUM_HANDLERS.has(handler)) return proposals.confirm((leads) => (leads ? run() : dropped()))
    if (proposals.waitingBytes < LIMITS.waitingDecisionBytes)
      return proposals.enqueue(run, { kind: 'client', bytes: body.length + WAITING_OVERHEAD_BYTES, dropped })
    this.deps.log.warn(
      { api: api.name, bytes: proposals.waitingBytes },
      'a request was rejected: too many wait for the controller',
    )
    refuse(ErrorCode.REQUEST_TIMED_OUT)
  }

  /** Encodes a response. If a value does not fit its field, returns null instead of crashing the node. */
  private tryEncode(api: Api, version: number, response: unknown): Uint8Array | null {
    try {
      return encodeToBytes(api.response, version, response)
    } catch (error) {
      if (!(error instanceof EncodeError)) throw error
      this.deps.log.error({ api: api.name, error }, 'the controller cannot encode the response to a request')
      return null
    }
  }
}

function tryDecode(api: Api, version: number, body: Uint8Array): unknown {
  try {
    return decode(api.request, version, body)
  } catch (error) {
    if (error instanceof DecodeError) return null
    throw error
  }
}
