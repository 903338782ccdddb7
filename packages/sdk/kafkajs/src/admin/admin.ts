import type { Admin as NativeAdmin } from '@millrace/client'
import { toKafkaJSError } from '../error-mapping.ts'
import { KafkaJSProtocolError, KafkaJSRequestTimeoutError } from '../errors.ts'
import { commonEvents } from '../events.ts'
import { type KafkaContext, Session } from '../session.ts'
import { createAcls, deleteAcls, describeAcls } from './acls.ts'
import { alterConfigs, describeConfigs } from './configs.ts'
import { fetchOffsets, resetOffsets, setOffsets } from './group-offsets.ts'
import { deleteGroups, describeGroups, listGroups } from './groups.ts'
import { alterPartitionReassignments, listPartitionReassignments } from './reassignments.ts'
import { deleteTopicRecords, fetchTopicOffsets, fetchTopicOffsetsByTimestamp } from './records.ts'
import {
  createPartitions,
  createTopics,
  deleteTopics,
  describeCluster,
  fetchTopicMetadata,
  listTopics,
} from './topics.ts'
import type { Admin, AdminConfig, Request } from './types.ts'

type Operation<A extends unknown[], R> = (admin: NativeAdmin, ...args: A) => Promise<R>

export function createAdmin(context: KafkaContext, { retry }: AdminConfig = {}): Admin {
  const session = new Session(context, { role: 'admin', retry })

  /**
   * Builds a method that wraps retriable broker errors, such as an unknown topic, in `KafkaJSNumberOfRetriesExceeded`.
   */
  function wrapping<A extends unknown[], R>(operation: Operation<A, R>): (...args: A) => Promise<R> {
    return (...args) => session.call(({ admin }) => operation(admin, ...args))
  }

  /** Builds a method that rejects directly with a broker error or a timeout, without wrapping it. */
  function method<A extends unknown[], R>(operation: Operation<A, R>): (...args: A) => Promise<R> {
    return wrapping((admin, ...args: A) => operation(admin, ...args).catch(rethrowUnwrapped))
  }

  return {
    connect: () => session.connect(),
    disconnect: () => session.disconnect(),
    on: session.emitter.on,
    events: commonEvents('admin'),
    logger: () => session.logger,
    native: () => session.client,
    describeCluster: method(describeCluster),
    listTopics: method(listTopics),
    fetchTopicMetadata: method(fetchTopicMetadata),
    createTopics: method(createTopics),
    createPartitions: method(createPartitions) as () => Promise<never>,
    deleteTopics: wrapping(deleteTopics),
    fetchTopicOffsets: wrapping(fetchTopicOffsets),
    fetchTopicOffsetsByTimestamp: wrapping(fetchTopicOffsetsByTimestamp),
    deleteTopicRecords: wrapping((admin, request: Request<'deleteTopicRecords'>) =>
      deleteTopicRecords(admin, request, session.logger),
    ),
    alterPartitionReassignments: method(alterPartitionReassignments),
    listPartitionReassignments: method(listPartitionReassignments),
    listGroups: method(listGroups),
    describeGroups: method(describeGroups),
    deleteGroups: method(deleteGroups),
    fetchOffsets: method(fetchOffsets),
    setOffsets: method(setOffsets),
    resetOffsets: method(resetOffsets),
    describeConfigs: method(describeConfigs),
    alterConfigs: method(alterConfigs),
    createAcls: method(createAcls),
    describeAcls: method(describeAcls),
    deleteAcls: method(deleteAcls),
  }
}

/**
 * Rethrows broker errors and timeouts as KafkaJS errors. This keeps the session from wrapping them in
 * `KafkaJSNumberOfRetriesExceeded`, because it never wraps an error that is already a KafkaJS error.
 */
function rethrowUnwrapped(error: unknown): never {
  const translated = toKafkaJSError(error)
  throw translated instanceof KafkaJSProtocolError || translated instanceof KafkaJSRequestTimeoutError
    ? translated
    : error
}
