import { COMMIT } from '@millrace/base'
import type { FastifyInstance } from 'fastify'
import { listContexts, deleteContext } from '../subjects/deletion.ts'
import { plainContext } from '../subjects/names.ts'
import { RestError } from '../subjects/rest-error.ts'
import { permissionsOf } from './access.ts'
import { Parameters } from './parameters.ts'
import type { Requests } from './requests.ts'

/** What the registry reports about itself. */
export interface ServerInfo {
  /** The ID of the cluster that stores the schemas topic. */
  readonly clusterId: string
  readonly version: string
}

export interface ShownInfo extends ServerInfo {
  /** Whether everybody may read everything. */
  readonly isOpen: boolean
  /** See `RegistryOptions`. */
  readonly hasClusterAccess?: (() => boolean) | undefined
}

export function addServerRoutes(server: FastifyInstance, requests: Requests, info: ShownInfo): void {
  server.get('/', async () => ({}))
  server.post('/', async ({ body }) => body ?? {})
  server.get('/v1/metadata/id', async () => {
    const clusters = { 'kafka-cluster': info.clusterId, 'schema-registry-cluster': 'schema-registry' }
    return { id: '', scope: { path: [], clusters } }
  })
  server.get('/v1/metadata/version', async () => ({ version: info.version, commitId: COMMIT }))
  server.get('/v1/metadata/deployment', async () => ({ attributes: [] }))
  server.get('/readyz', async (_, reply) => {
    const { broken } = requests.state
    // Probes are not authenticated, so the response omits the reason.
    if (info.hasClusterAccess?.() === false)
      return reply.code(503).send({ status: 'the registry cannot access the cluster; see its log' })
    if (!(await hasRead(requests))) return reply.code(503).send({ status: 'reading the schemas' })
    // With authentication enabled, list only the offsets of broken records. Their error messages could disclose their
    // content.
    return { status: 'ready', brokenRecords: info.isOpen ? broken : broken.map(({ offset }) => ({ offset })) }
  })
  addContextRoutes(server, requests)
  addAssociationRoutes(server)
}

/**
 * Whether the topic has been read once. After that, the registry can serve schemas even while the cluster is
 * unavailable.
 */
async function hasRead(requests: Requests): Promise<boolean> {
  if (!requests.isRead) await requests.readLatest(() => null).catch(() => null)
  return requests.isRead
}

function addContextRoutes(server: FastifyInstance, requests: Requests): void {
  const { state } = requests
  server.get('/contexts', async (request) => {
    const parameters = new Parameters(request)
    const prefix = parameters.text('contextPrefix')
    return requests.readLatest(() =>
      parameters.page(listContexts(state).filter((context) => context.startsWith(prefix))),
    )
  })
  server.delete('/contexts/:context', async (request, reply) => {
    const context = plainContext(new Parameters(request).inPath('context'))
    permissionsOf(request).checkCluster()
    await requests.change(() => deleteContext(state, context))
    return reply.code(204).send()
  })
}

/**
 * Adds routes that respond to association lookups with "not found". Serializers make this lookup before their first
 * record. They fall back to deriving the subject from the topic name only if the status is 404 and the error code also
 * starts with 404.
 */
function addAssociationRoutes(server: FastifyInstance): void {
  for (const path of ['/associations', '/associations/*', '/associations:batch'])
    server.all(path.replace(':batch', '::batch'), async () => {
      throw new RestError(40410, 404, 'Association not found: this registry has no associations.')
    })
}
