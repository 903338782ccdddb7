import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { LANGUAGES } from '../languages/language.ts'
import { ruleTypes } from '../subjects/contract.ts'
import { parseSubject, plainSubject, subjectFilter } from '../subjects/names.ts'
import { isFallback, listVersions, mainUse, schemaWithId, usesOf } from '../subjects/queries.ts'
import { restErrors } from '../subjects/rest-error.ts'
import { withoutAlias } from '../subjects/settings.ts'
import type { RegistryState } from '../subjects/state.ts'
import type { StoredSchema, Version } from '../subjects/stored-schema.ts'
import { permissionsOf } from './access.ts'
import { schemaResponse, parseOutputFormat, formatSchema, versionResponse } from './responses.ts'
import { Parameters } from './parameters.ts'
import type { Requests } from './requests.ts'

/** The maximum number of full schemas in one response. */
const MAX_SCHEMAS = 1000

type Aliases = ReadonlyMap<string, readonly string[]>
const NO_ALIASES: Aliases = new Map()

/** Adds the routes that list schemas, or look them up by ID or GUID. */
export function addSchemaRoutes(server: FastifyInstance, requests: Requests): void {
  server.get('/schemas/types', async () => Object.keys(LANGUAGES))
  addListRoute(server, requests)
  addIdRoutes(server, requests)
  addGuidRoutes(server, requests)
}

function addListRoute(server: FastifyInstance, requests: Requests): void {
  const { state, schemas } = requests
  server.get('/schemas', async (request) => {
    const parameters = new Parameters(request)
    const { sees } = permissionsOf(request)
    const [aliases, all] = await requests.readLatest(() => {
      const known = parameters.flag('aliases') ? aliasesBySubject(state) : NO_ALIASES
      return [known, versionsFor(state, parameters, known).filter(({ subject }) => sees(subject))]
    })
    const shown = { ...parseOutputFormat(parameters), format: '' }
    // Stream the response, because the list of schemas can be large.
    return Readable.from(
      jsonList(parameters.page(all, MAX_SCHEMAS), (version) => {
        const own = (aliases.get(version.subject) ?? []).filter(sees)
        return { ...versionResponse(schemas, version, shown), ...(own.length > 0 && { aliases: own }) }
      }),
    )
  })
}

function* jsonList<T>(items: readonly T[], shown: (item: T) => object): Generator<string> {
  yield '['
  for (const [at, item] of items.entries()) yield `${at === 0 ? '' : ','}${JSON.stringify(shown(item))}`
  yield ']'
}

function versionsFor(state: RegistryState, parameters: Parameters, aliases: Aliases): readonly Version[] {
  // These filters match only schemas with associations, which this registry does not support.
  if (['resourceType', 'associationType', 'lifecycle'].some((name) => parameters.text(name) !== '')) return []
  const isWanted = subjectFilter(parameters.text('subjectPrefix'))
  const listing = { deleted: parameters.flag('deleted'), deletedOnly: false }
  const ruleType = parameters.text('ruleType')
  return state.schemas.names
    .filter((subject) => [subject, ...(aliases.get(subject) ?? [])].some((name) => isWanted(parseSubject(name))))
    .flatMap((subject) => {
      const versions = listVersions(state, subject, listing)
      return parameters.flag('latestOnly') ? versions.slice(-1) : versions
    })
    .filter(({ schema }) => ruleType === '' || ruleTypes(schema.ruleSet).includes(ruleType))
}

function aliasesBySubject(state: RegistryState): Aliases {
  const aliases = [...state.configs.keys()].filter((name) => withoutAlias(state, name) !== name)
  return Map.groupBy(aliases, (alias) => withoutAlias(state, alias))
}

function addIdRoutes(server: FastifyInstance, requests: Requests): void {
  const { state, schemas } = requests
  const schemaFor = (request: FastifyRequest): StoredSchema => {
    const parameters = new Parameters(request)
    const subject = plainSubject(parameters.text('subject'))
    return permissionsOf(request).filterReadable([schemaWithId(state, parameters.id, subject)], subject)[0]
  }
  const find = async (request: FastifyRequest): Promise<StoredSchema> => {
    const parameters = new Parameters(request)
    const subject = parameters.text('subject')
    const mayBeNewer = (): boolean => parameters.id > state.schemas.highestId(parseSubject(subject).context)
    const schema = await requests.readSchema(() => schemaFor(request), mayBeNewer)
    return isFallback(state, schema, subject) ? requests.readLatest(() => schemaFor(request)) : schema
  }
  const findUses = async (request: FastifyRequest): Promise<readonly Version[]> => {
    const parameters = new Parameters(request)
    const wanted = { subject: parameters.text('subject'), deleted: parameters.flag('deleted') }
    const { sees } = permissionsOf(request)
    return requests.readLatest(() => usesOf(state, schemaFor(request), wanted).filter(({ subject }) => sees(subject)))
  }
  server.get('/schemas/ids/:id', async (request) => {
    const parameters = new Parameters(request)
    const schema = await find(request)
    const maxId = parameters.flag('fetchMaxId') ? { maxId: state.schemas.highestId(schema.context) } : {}
    const { reads } = permissionsOf(request)
    const { subject, version } = mainUse(state, schema, { subject: parameters.text('subject'), reads }) ?? {}
    return { subject, version, ...schemaResponse(schemas, schema, parseOutputFormat(parameters)), ...maxId }
  })
  server.get('/schemas/ids/:id/schema', async (request) => {
    const parameters = new Parameters(request)
    return formatSchema(schemas, await find(request), parameters.text('format'))
  })
  server.get('/schemas/ids/:id/subjects', async (request) => {
    const parameters = new Parameters(request)
    const subjects = new Set((await findUses(request)).map(({ subject }) => subject))
    return parameters.page([...subjects])
  })
  server.get('/schemas/ids/:id/versions', async (request) => {
    const parameters = new Parameters(request)
    const versions = parameters.page(await findUses(request))
    return versions.map(({ subject, version }) => ({ subject, version }))
  })
}

function addGuidRoutes(server: FastifyInstance, requests: Requests): void {
  const { state, schemas } = requests
  const find = (request: FastifyRequest): Promise<readonly [StoredSchema, ...StoredSchema[]]> =>
    requests.readSchema(
      () => {
        const guid = new Parameters(request).inPath('guid')
        const found = state.schemas.findByGuid(guid.toLowerCase())
        if (found.length === 0) throw restErrors.noSchema(guid)
        return permissionsOf(request).filterReadable(found)
      },
      () => true,
    )
  server.get('/schemas/guids/:guid', async (request) => {
    return schemaResponse(schemas, (await find(request))[0], parseOutputFormat(new Parameters(request)))
  })
  server.get('/schemas/guids/:guid/ids', async (request) => {
    const all = await find(request)
    return all.map(({ context, id }) => ({ context, id }))
  })
}
