// Programs match on the words "not found", "No status found", "Unknown connector" and "already exists" in errors.
import type { FastifyRequest } from 'fastify'
import type { Connector, Properties } from '../connector.ts'
import type { RestartRequest, StoredConnector, TargetState } from '../state/config-store.ts'
import type { Status } from '../state/status-store.ts'
import type { RestWorker } from './rest-worker.ts'
import { asObject, parseProperties, settingText } from './request-properties.ts'
import { RestError } from './rest-error.ts'
import type { RouteDeps } from './route-deps.ts'
import { redactConfig, withSecrets } from './redacted-config.ts'
import { checkConfig } from './validation.ts'

interface Named {
  readonly name: string
}

/** Creates, shows, changes and deletes connectors. */
export function addConnectorRoutes(deps: RouteDeps): void {
  addReadRoutes(deps)
  addWriteRoutes(deps)
  addRestartRoutes(deps)
}

function addReadRoutes({ server, worker }: RouteDeps): void {
  server.get('/connectors', async (request) => {
    const expand = [(request.query as { expand?: string | string[] }).expand ?? []].flat()
    if (expand.length === 0) return worker.configs.names
    const parts = {
      status: (name: string) => connectorStatus(worker, name),
      info: (name: string) => connectorInfo(worker, known(worker, name)),
    }
    const wanted = Object.entries(parts).filter(([part]) => expand.includes(part))
    const all = worker.configs.names.map(async (name) => {
      const found = wanted.map(async ([part, read]) => [part, await read(name)] as const)
      return [[name, Object.fromEntries(await Promise.all(found))] as const]
    })
    return Object.fromEntries((await Promise.all(all.map((entry) => entry.catch(withoutMissing)))).flat())
  })
  server.get('/connectors/:name', async (request) => connectorInfo(worker, requireConnector(worker, request)))
  server.get('/connectors/:name/config', async (request) =>
    redactConfig(worker, requireConnector(worker, request).config),
  )
  server.get('/connectors/:name/status', async (request) => connectorStatus(worker, nameParam(request)))
  server.get('/connectors/:name/tasks', async (request) => {
    const { name, tasks } = requireConnector(worker, request)
    const configs = await Promise.all(tasks.map((config) => redactConfig(worker, config)))
    return configs.map((config, task) => ({ id: { connector: name, task }, config }))
  })
  server.get('/connectors/:name/tasks-config', async (request) => {
    const { name, tasks } = requireConnector(worker, request)
    const configs = await Promise.all(tasks.map((config) => redactConfig(worker, config)))
    return Object.fromEntries(configs.map((config, task) => [`${name}-${task}`, config]))
  })
  server.get('/connectors/:name/tasks/:task/status', async (request) => {
    const [name, task] = [nameParam(request), taskParam(request)]
    const status = worker.statuses.task(name, task)
    if (status === null) throw new RestError(404, `No status found for task ${name}-${task}`)
    return { id: task, ...toInstanceState(status) }
  })
  server.get('/connectors/:name/topics', async (request) => {
    if (!worker.config['topic.tracking.enable'])
      throw new RestError(403, 'The workers do not track topics. Set topic.tracking.enable=true.')
    const name = nameParam(request)
    return { [name]: { topics: worker.statuses.topicsOf(name) } }
  })
  server.put('/connectors/:name/topics/reset', async (request, reply) => {
    if (!worker.config['topic.tracking.enable'])
      throw new RestError(403, 'The workers do not track topics. Set topic.tracking.enable=true.')
    if (!worker.config['topic.tracking.allow.reset'])
      throw new RestError(403, 'To reset tracked topics, set topic.tracking.allow.reset=true.')
    await worker.statuses.resetTopics(nameParam(request))
    return reply.code(202).send()
  })
}

/**
 * Omits a connector that has no status, instead of failing the whole list. A connector can lack a status while it is
 * being created or deleted.
 */
function withoutMissing(error: unknown): readonly [] {
  if (error instanceof RestError && error.status === 404) return []
  throw error
}

function addWriteRoutes({ server, worker, rest }: RouteDeps): void {
  const created = async (name: string, given: Properties, target?: TargetState): Promise<object> => {
    const config = withSecrets(worker, name, given)
    await checkConfig(worker, { name, ...config })
    await worker.configs.putConnector(name, { ...config, name }, target)
    return connectorInfo(worker, known(worker, name))
  }
  server.post(
    '/connectors',
    rest.onLeader(async (request, reply) => {
      const { name, config, target } = newConnector(request.body)
      if (worker.configs.get(name) !== null) throw new RestError(409, `Connector ${name} already exists`)
      const info = await created(name, config, target)
      return reply.code(201).header('location', connectorUrl(worker, name)).send(info)
    }),
  )
  server.put(
    '/connectors/:name/config',
    rest.onLeader(async (request, reply) => {
      const name = nameParam(request)
      const isNew = worker.configs.get(name) === null
      const info = await created(name, sameName(name, parseProperties(request.body)))
      if (isNew) reply.code(201).header('location', connectorUrl(worker, name))
      return reply.send(info)
    }),
  )
  server.patch(
    '/connectors/:name/config',
    rest.onLeader(async (request) => {
      const { name, config } = requireConnector(worker, request)
      const changed: Record<string, string> = { ...config }
      for (const [key, value] of Object.entries(asObject(request.body)))
        if (value === null) delete changed[key]
        else changed[key] = settingText(key, value)
      return created(name, sameName(name, changed))
    }),
  )
  server.delete(
    '/connectors/:name',
    rest.onLeader(async (request, reply) => {
      await worker.configs.deleteConnector(requireConnector(worker, request).name)
      return reply.code(204).send()
    }),
  )
  const targets = { pause: 'PAUSED', resume: 'STARTED', stop: 'STOPPED' } as const
  for (const [path, target] of Object.entries(targets))
    server.put(
      `/connectors/:name/${path}`,
      rest.onLeader(async (request, reply) => {
        const { name, target: before } = requireConnector(worker, request, 'Unknown connector ')
        if (before !== target) await worker.configs.putTarget(name, target)
        return reply.code(path === 'stop' ? 204 : 202).send()
      }),
    )
}

function addRestartRoutes({ server, worker, rest }: RouteDeps): void {
  server.post(
    '/connectors/:name/restart',
    rest.onLeader(async (request, reply) => {
      const { name } = requireConnector(worker, request, 'Unknown connector: ')
      const { includeTasks, onlyFailed } = request.query as {
        readonly includeTasks?: string
        readonly onlyFailed?: string
      }
      const wanted = { connector: name, includeTasks: includeTasks === 'true', onlyFailed: onlyFailed === 'true' }
      if (!wanted.includeTasks && !wanted.onlyFailed) {
        worker.plan(name)
        return reply.code(204).send()
      }
      const status = await connectorStatus(worker, name)
      await worker.configs.requestRestart(wanted)
      return reply.code(202).send(markRestarting(status, wanted))
    }),
  )
  server.post('/connectors/:name/tasks/:task/restart', async (request, reply) => {
    const [{ name, tasks }, task] = [requireConnector(worker, request, 'Unknown connector: '), taskParam(request)]
    if (tasks[task] === undefined) throw new RestError(404, `Unknown task: ${name}-${task}`)
    const runner = worker.assignments.runner(name, task)
    if (runner === null) return rest.forward(worker.assignments.ownerOf(name, task), request, reply)
    runner.restart()
    return reply.code(204).send()
  })
}

function connectorUrl({ url }: RestWorker, name: string): string {
  return `${url}/connectors/${encodeURIComponent(name)}`
}

const STATES: Readonly<Record<string, TargetState>> = { RUNNING: 'STARTED', PAUSED: 'PAUSED', STOPPED: 'STOPPED' }

function newConnector(body: unknown): {
  readonly name: string
  readonly config: Properties
  readonly target?: TargetState
} {
  const {
    name,
    config,
    initial_state: state,
  } = asObject(body) as { name?: string | number; config?: unknown; initial_state?: string }
  const unknown = Object.keys(asObject(body)).find((field) => !['name', 'config', 'initial_state'].includes(field))
  if (unknown !== undefined) throw new RestError(400, `Unrecognized field "${unknown}"`)
  const given = parseProperties(config)
  const called = String(name ?? given['name'] ?? '').trim()
  const target = state === undefined ? undefined : STATES[state.toUpperCase()]
  if (state !== undefined && target === undefined)
    throw new RestError(400, `Invalid initial_state ${state}: use RUNNING, PAUSED or STOPPED.`)
  return { name: called, config: sameName(called, given), ...(target !== undefined && { target }) }
}

/** Checks that the configuration's `name`, if it has one, matches the name in the request. */
function sameName(name: string, config: Properties): Properties {
  if (config['name'] === undefined || config['name'].trim() === name.trim()) return config
  throw new RestError(
    400,
    `The settings have one name (${config['name']}) and the URL another (${name}). Use the same in both.`,
  )
}

function nameParam(request: FastifyRequest): string {
  return (request.params as Named).name
}

function taskParam(request: FastifyRequest): number {
  const { task } = request.params as { readonly task: string }
  if (!/^\d+$/.test(task)) throw new RestError(404, 'HTTP 404 Not Found')
  return Number(task)
}

/**
 * Returns the requested connector, or throws a 404. Kafka Connect's 404 message varies by endpoint. If the `unknown`
 * parameter is given, the message is that text followed by the connector name.
 */
export function requireConnector(worker: RestWorker, request: FastifyRequest, unknown?: string): StoredConnector {
  const name = nameParam(request)
  if (unknown !== undefined && worker.configs.get(name) === null) throw new RestError(404, unknown + name)
  return known(worker, name)
}

export async function requirePlugin({ plugins }: RestWorker, config: Properties): Promise<Connector> {
  const name = config['connector.class'] ?? ''
  const connector = await plugins.find(name)
  if (connector === null) throw new RestError(500, `This worker has no connector ${name}`)
  return connector
}

function known({ configs }: RestWorker, name: string): StoredConnector {
  const connector = configs.get(name)
  if (connector === null) throw new RestError(404, `Connector ${name} not found`)
  return connector
}

async function connectorInfo(worker: RestWorker, { name, config, tasks }: StoredConnector): Promise<object> {
  return {
    name,
    config: await redactConfig(worker, config),
    tasks: tasks.map((_, task) => ({ connector: name, task })),
    type: await connectorType(worker, config),
  }
}

export async function connectorType(
  { plugins }: RestWorker,
  config: Properties,
): Promise<'source' | 'sink' | 'unknown'> {
  return (await plugins.find(config['connector.class'] ?? ''))?.kind ?? 'unknown'
}

interface InstanceState {
  readonly state: string
  readonly worker_id: string
  readonly trace?: string
  readonly detail?: string
}

interface ConnectorState {
  readonly name: string
  readonly connector: InstanceState
  readonly tasks: readonly (InstanceState & { readonly id: number })[]
  readonly type: string
}

/** The status of a connector and its tasks, with their errors. */
async function connectorStatus(worker: RestWorker, name: string): Promise<ConnectorState> {
  const [connector, stored] = [deniedStatus(worker) ?? worker.statuses.connector(name), worker.configs.get(name)]
  if (connector === null || stored === null) throw new RestError(404, `No status found for connector ${name}`)
  const tasks = stored.tasks.flatMap((_, id) => {
    const status = worker.statuses.task(name, id)
    return status === null ? [] : [{ id, ...toInstanceState(status) }]
  })
  return { name, connector: toInstanceState(connector), tasks, type: await connectorType(worker, stored.config) }
}

/**
 * Returns a FAILED status if ACLs deny the worker access to its group or internal topics, and otherwise null. The
 * stored statuses are stale in that case, so they should not be shown.
 */
function deniedStatus({ denials, secrets, url }: RestWorker): Omit<Status, 'generation'> | null {
  const error = denials.current
  if (error === null) return null
  return { state: 'FAILED', worker_id: new URL(url).host, trace: secrets.redact(`${error.name}: ${error.message}`) }
}

function toInstanceState({ state, worker_id, trace, detail }: Omit<Status, 'generation'>): InstanceState {
  return { state, worker_id, ...(typeof trace === 'string' && { trace }), ...(detail !== undefined && { detail }) }
}

/** Returns the status with the requested connector and tasks marked as restarting. */
function markRestarting(status: ConnectorState, { includeTasks, onlyFailed }: RestartRequest): ConnectorState {
  const changed = <Part extends InstanceState>(part: Part): Part =>
    onlyFailed && part.state !== 'FAILED' ? part : { ...part, state: 'RESTARTING' }
  const { connector, tasks } = status
  return { ...status, connector: changed(connector), tasks: includeTasks ? tasks.map(changed) : tasks }
}
