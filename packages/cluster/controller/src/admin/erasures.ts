import { decodeBatch, type Outcome } from '@millrace/metadata'
import type { UpdateErasuresRequest, UpdateErasuresResponse } from '@millrace/protocol'
import type { AdminHandler } from './handler.ts'

/** Records an erasure or its progress. Only brokers send this request, and they never forward it for a client. */
export const updateErasures: AdminHandler<UpdateErasuresRequest, UpdateErasuresResponse> = (
  { proposals, clock },
  { begun, isFromBucket, ...report },
  reply,
) => {
  const decided = (outcome: Outcome | null, index: number): void =>
    reply(outcome && { errorCode: outcome.error, errorMessage: outcome.message }, index)
  const [record] = begun.length === 0 ? [] : decodeBatch(begun)
  if (record?.name === 'erasure' && record.value.row !== null)
    proposals.submit({ kind: 'beginErasure', id: record.value.key, erasure: record.value.row, isFromBucket }, decided)
  else proposals.submit({ kind: 'reportErasures', ...report, nowMs: clock.wallMs() }, decided)
}
