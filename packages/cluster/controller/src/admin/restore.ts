import { decodeBatch, type RestoreStep } from '@millrace/metadata'
import type { RestoreMetadataRequest, RestoreMetadataResponse } from '@millrace/protocol'
import type { AdminHandler } from './handler.ts'

/** Restores metadata from a backup. Only brokers send this request, and they never forward it for a client. */
export const restoreMetadata: AdminHandler<RestoreMetadataRequest, RestoreMetadataResponse> = (
  { proposals, clock },
  request,
  reply,
) => {
  const step: RestoreStep = {
    nowMs: clock.wallMs(),
    attempt: request.attempt,
    step: request.step as RestoreStep['step'],
    records: decodeBatch(request.records),
    topics: request.topics.map((topic) => ({ ...topic, records: decodeBatch(topic.records) })),
  }
  proposals.submit({ kind: 'restoreMetadata', ...step }, (outcome, index) =>
    reply(outcome === null ? null : { errorCode: outcome.error, errorMessage: outcome.message }, index),
  )
}
