import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Incompatibility } from '../languages/language.ts'
import { compareWith, incompatibilities } from '../subjects/compatibility.ts'
import type { Draft } from '../subjects/draft.ts'
import { restErrors } from '../subjects/rest-error.ts'
import { problemsOfNext } from '../subjects/registration.ts'
import { configFor } from '../subjects/settings.ts'
import type { Work } from '../subjects/work.ts'
import { permissionsOf } from './access.ts'
import { Parameters } from './parameters.ts'
import type { Requests } from './requests.ts'
import { parseDraft } from './subject-routes.ts'

/** Checks whether a schema could be registered, without registering it. */
export function addCompatibilityRoutes(server: FastifyInstance, requests: Requests): void {
  server.post('/compatibility/subjects/:subject/versions', async (request) => {
    const parameters = new Parameters(request)
    const draft = parseDraft(requests, request)
    const work = (): Work<readonly string[]> => problemsOfNext(requests, subjectFor(request, parameters, draft), draft)
    return toResponse(parameters, await requests.latestWork(request, work))
  })
  server.post('/compatibility/subjects/:subject/versions/:version', async (request) => {
    const parameters = new Parameters(request)
    const { version } = parameters
    const draft = parseDraft(requests, request)
    const work = (): Work<Verdict> =>
      checkCompatibility(requests, draft, { subject: subjectFor(request, parameters, draft), version })
    const { messages, warnings } = await requests.latestWork(request, work)
    return {
      ...toResponse(parameters, messages),
      ...(parameters.flag('verbose') && warnings.length > 0 && { warnings }),
    }
  })
}

function subjectFor(request: FastifyRequest, { subject }: Parameters, draft: Draft): string {
  const permissions = permissionsOf(request)
  permissions.checkReferences(draft)
  return permissions.resolveAndCheck('DESCRIBE', subject)
}

function toResponse(parameters: Parameters, messages: readonly string[]): object {
  return { is_compatible: messages.length === 0, ...(parameters.flag('verbose') && { messages }) }
}

interface Verdict {
  readonly messages: readonly string[]
  /** Warnings about a compatible schema. This is an extension of Confluent's API. */
  readonly warnings: readonly Incompatibility[]
}

function* checkCompatibility(
  { state, schemas, limits }: Requests,
  draft: Draft,
  { subject, version }: { readonly subject: string; readonly version: number | 'latest' },
): Work<Verdict> {
  const live = state.schemas.live(subject)
  const against = version === 'latest' ? live.slice(-1) : live.filter((known) => known.version === version)
  // Everything is compatible with a subject that has no version yet.
  if (against.length === 0 && version !== 'latest') throw restErrors.noVersion(version)
  const { metadata } = draft.given
  const comparison = { draft, metadata, config: configFor(state, subject), schemas, limits }
  const messages = yield* incompatibilities(against, comparison)
  const [other] = against
  const isCompatible = other !== undefined && messages.length === 0
  return { messages, warnings: isCompatible ? yield* compareWith(other, 'warnings', comparison) : [] }
}
