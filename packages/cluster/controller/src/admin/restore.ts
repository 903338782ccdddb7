import { decodeBatch, type RestoreStep } from '@millrace/metadata'
import type { RestoreMetadataRequest, RestoreMetadataResponse } from '@millrace/protocol'
import type { AdminHandler } from './handler.ts'

/** Only brokers send this request; they do not forward it for clients. */
export const restoreMetadata: AdminHandler<RestoreMetadataRequest, RestoreMetadataResponse> = (
  { proposals },
  request,
  reply,
) => {
  const step: RestoreStep = {
    attempt: request.attempt,
    step: request.step as RestoreStep['step'],
    records: decodeBatch(request.records),
    topics: request.topics.map((topic) => ({ ...topic, records: decodeBatch(topic.records) })),
  }
  proposals.submit({ kind: 'restoreMetadata', ...step }, (outcome, index) =>
    reply(outcome === null ? null : { errorCode: outcome.error, errorMessage: outcome.message }, index),
  )
}
