import { decodeBatch, type RestoreStep, typedForm } from '@millrace/metadata'
import type { RestoreMetadataRequest, RestoreMetadataResponse } from '@millrace/protocol'
import type { AdminHandler } from './handler.ts'

/** Restores metadata from a backup. Only brokers send this request, and they never forward it for a client. */
export const restoreMetadata: AdminHandler<RestoreMetadataRequest, RestoreMetadataResponse> = (
  { proposals, clock },
  request,
  reply,
) => {
  // A broker of Millrace 0.4 sends table rows as pseudo-settings.
  const step: RestoreStep = {
    nowMs: clock.wallMs(),
    attempt: request.attempt,
    step: request.step as RestoreStep['step'],
    records: decodeBatch(request.records).map(typedForm),
    topics: request.topics.map((topic) => ({ ...topic, records: decodeBatch(topic.records).map(typedForm) })),
  }
  proposals.submit({ kind: 'restoreMetadata', ...step }, (outcome, index) =>
    reply(outcome === null ? null : { errorCode: outcome.error, errorMessage: outcome.message }, index),
  )
}
