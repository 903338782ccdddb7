import type { Outcome } from '@millrace/metadata'
import type { AlterClientQuotasRequest, AlterClientQuotasResponse } from '@millrace/protocol'
import type { AdminHandler } from './handler.ts'
import { upgradeProblem } from './outdated-nodes.ts'

type Entry = AlterClientQuotasRequest['entries'][number]

/**
 * Changes client quotas, each entity independently. Removing a quota that does not exist is not an error, even during a
 * rolling upgrade.
 */
export const alterClientQuotas: AdminHandler<AlterClientQuotasRequest, AlterClientQuotasResponse> = (
  deps,
  { entries, validateOnly },
  reply,
) => {
  const needsUpgrade = entries.some(({ ops }) => ops.some(({ remove }) => !remove))
    ? upgradeProblem(deps, 'security')
    : null
  const request = {
    kind: 'alterQuotas',
    changes: entries,
    validateOnly: validateOnly || needsUpgrade !== null,
  } as const
  deps.proposals.submit(request, (outcomes, index) => {
    if (outcomes === null) return reply(null, index)
    const results = entries.map((entry, at) => toResponse(entry, needsUpgrade ?? (outcomes[at] as Outcome)))
    reply({ throttleTimeMs: 0, entries: results }, index)
  })
}

function toResponse({ entity }: Entry, { error, message }: Outcome): AlterClientQuotasResponse['entries'][number] {
  return { entity, errorCode: error, errorMessage: message }
}
