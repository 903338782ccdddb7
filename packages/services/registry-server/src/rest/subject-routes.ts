import type { FastifyInstance, FastifyRequest } from 'fastify'
import { deleteSubject, deleteVersion } from '../subjects/deletion.ts'
import { Draft } from '../subjects/draft.ts'
import { listVersions, listSubjects, type Listing, lookUp, getVersion, withProperties } from '../subjects/queries.ts'
import { restErrors } from '../subjects/rest-error.ts'
import { register } from '../subjects/registration.ts'
import { withoutAlias } from '../subjects/settings.ts'
import type { Version } from '../subjects/stored-schema.ts'
import { permissionsOf } from './access.ts'
import { schemaResponse, parseOutputFormat, formatSchema, versionResponse } from './responses.ts'
import { readBody, chosenNumber, givenSchema, Parameters } from './parameters.ts'
import type { Requests } from './requests.ts'

function parseListing(parameters: Parameters): Listing {
  return { deleted: parameters.flag('deleted'), deletedOnly: parameters.flag('deletedOnly') }
}

/** Adds the routes for subjects, their versions and schema registration. */
export function addSubjectRoutes(server: FastifyInstance, requests: Requests): void {
  addReadingRoutes(server, requests)
  addVersionRoutes(server, requests)
  addChangingRoutes(server, requests)
}

function addReadingRoutes(server: FastifyInstance, requests: Requests): void {
  const { state, schemas } = requests
  server.get('/subjects', async (request) => {
    const parameters = new Parameters(request)
    const prefix = parameters.texts('subjectPrefix')[0] ?? ':*:'
    const { sees } = permissionsOf(request)
    return requests.readLatest(() =>
      parameters.page(listSubjects(state, prefix, parseListing(parameters)).filter(sees)),
    )
  })
  server.post('/subjects/:subject', async (request) => {
    const parameters = new Parameters(request)
    const listing = parseListing(parameters)
    const draft = parseDraft(requests, request, { findsRetained: listing.deleted || listing.deletedOnly })
    const normalize = parameters.flag('normalize')
    const permissions = permissionsOf(request)
    const version = await requests.latestWork(request, () => {
      const subject = permissions.resolveAndCheck('DESCRIBE', parameters.subject)
      permissions.checkReferences(draft)
      return lookUp(state, schemas, { ...listing, subject, draft, normalize })
    })
    return versionResponse(schemas, version, parseOutputFormat(parameters))
  })
  server.get('/subjects/:subject/metadata', async (request) => {
    const parameters = new Parameters(request)
    const values = parameters.texts('value')
    const properties = parameters.texts('key').map((key, at) => [key, values[at] ?? ''] as const)
    return requests.readLatest(() => {
      const subject = permissionsOf(request).resolveAndCheck('DESCRIBE', parameters.subject)
      const versions = listVersions(state, subject, parseListing(parameters))
      if (versions.length === 0) throw restErrors.noSubject(subject)
      return versionResponse(schemas, withProperties(versions, properties), parseOutputFormat(parameters))
    })
  })
}

function addVersionRoutes(server: FastifyInstance, requests: Requests): void {
  const { state, schemas } = requests
  server.get('/subjects/:subject/versions', async (request) => {
    const parameters = new Parameters(request)
    return requests.readLatest(() => {
      const subject = permissionsOf(request).resolveAndCheck('DESCRIBE', parameters.subject)
      const listing = parseListing(parameters)
      const versions = listVersions(state, subject, listing)
      const isKnown = listing.deletedOnly ? state.schemas.versionsOf(subject).length > 0 : versions.length > 0
      if (!isKnown) throw restErrors.noSubject(subject)
      return parameters.page(versions).map(({ version }) => version)
    })
  })
  const path = '/subjects/:subject/versions/:version'
  server.get(path, async (request) => {
    const parameters = new Parameters(request)
    return versionResponse(schemas, await versionFor(requests, request), parseOutputFormat(parameters))
  })
  server.get(`${path}/schema`, async (request) => {
    const parameters = new Parameters(request)
    const { schema } = await versionFor(requests, request)
    return formatSchema(schemas, schema, parameters.text('format'))
  })
  server.get(`${path}/referencedby`, async (request) => {
    const parameters = new Parameters(request)
    const { subject, version } = await versionFor(requests, request)
    const referrers = state.schemas.referrersOf(subject, version)
    const { sees } = permissionsOf(request)
    const wanted = referrers.filter((use) => sees(use.subject) && (!use.deleted || parameters.flag('deleted')))
    const ids = new Set(wanted.map(({ schema }) => schema.id))
    return parameters.page([...ids].sort((a, b) => a - b))
  })
}

function versionFor(requests: Requests, request: FastifyRequest): Promise<Version> {
  const parameters = new Parameters(request)
  const { version } = parameters
  const deleted = parameters.flag('deleted')
  const find = (): Version => {
    const subject = withoutAlias(requests.state, parameters.subject)
    permissionsOf(request).checkReading(subject, version, parameters.subject)
    return getVersion(requests.state, { subject, version, deleted })
  }
  return version === 'latest' ? requests.readLatest(find) : requests.readImmutable(find)
}

function addChangingRoutes(server: FastifyInstance, requests: Requests): void {
  const { state, schemas, limits } = requests
  server.post('/subjects/:subject/versions', async (request) => {
    const parameters = new Parameters(request)
    const body = readBody(request)
    const draft = parseDraft(requests, request)
    const [id, version] = [chosenNumber(body, 'id'), chosenNumber(body, 'version')]
    const normalize = parameters.flag('normalize')
    const permissions = permissionsOf(request)
    const registered = await requests.changeAfterWork(request, () => {
      const subject = permissions.resolveAndCheck('WRITE', parameters.subject)
      permissions.checkReferences(draft)
      return register({ state, schemas, limits }, { subject, draft, id, version, normalize })
    })
    const { schema } = registered
    const shown = parseOutputFormat(parameters)
    // Echo the schema as it was sent, because clients cache the response. The Python client sends compiled .proto
    // files, and cannot read any other form.
    const text = shown.format === '' ? { schema: draft.given.schema } : {}
    return { id: schema.id, version: registered.version, ...schemaResponse(schemas, schema, shown), ...text }
  })
  server.delete('/subjects/:subject', async (request) => {
    const parameters = new Parameters(request)
    const { subject } = parameters
    permissionsOf(request).check('DELETE', subject)
    return requests.change(() => deleteSubject(state, { subject, permanent: parameters.flag('permanent') }))
  })
  server.delete('/subjects/:subject/versions/:version', async (request) => {
    const parameters = new Parameters(request)
    const { subject, version } = parameters
    permissionsOf(request).check('DELETE', subject)
    return requests.change(() => deleteVersion(state, { subject, version, permanent: parameters.flag('permanent') }))
  })
}

/** Parses the schema in a request's body, for the subject in its URL. */
export function parseDraft(
  { state, schemas }: Requests,
  request: FastifyRequest,
  { findsRetained = false } = {},
): Draft {
  const { subject } = new Parameters(request)
  return new Draft(subject, givenSchema(readBody(request)), { index: state.schemas, schemas, findsRetained })
}
