import type { Outcome } from '@millrace/metadata'
import type { AlterClientQuotasRequest, AlterClientQuotasResponse } from '@millrace/protocol'
import type { AdminHandler } from './handler.ts'

type Entry = AlterClientQuotasRequest['entries'][number]

/** Changes client quotas, each entity independently. Removing a quota that does not exist is not an error. */
export const alterClientQuotas: AdminHandler<AlterClientQuotasRequest, AlterClientQuotasResponse> = (
  deps,
  { entries, validateOnly },
  reply,
) => {
  deps.proposals.submit({ kind: 'alterQuotas', changes: entries, validateOnly }, (outcomes, index) => {
    if (outcomes === null) return reply(null, index)
    const results = entries.map((entry, at) => toResponse(entry, outcomes[at] as Outcome))
    reply({ throttleTimeMs: 0, entries: results }, index)
  })
}

function toResponse({ entity }: Entry, { error, message }: Outcome): AlterClientQuotasResponse['entries'][number] {
  return { entity, errorCode: error, errorMessage: message }
}
