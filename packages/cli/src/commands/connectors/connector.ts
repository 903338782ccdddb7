import {
  commandText,
  decodeProperties,
  decodeText,
  isUnencryptedUrl,
  MillraceError,
  namedCommand,
  parseProperties,
  pluralize,
} from '@millrace/base'
import { clientConfig } from '@millrace/client'
import { passwordOrToken } from '@millrace/client/internal'
import { callWorker, isPublicSetting, type WorkerAccess, type WorkerRequest } from '@millrace/operations'
import { givenSettings } from '../../client-settings.ts'
import { commandProcess } from '../../command-process.ts'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { UsageError } from '../../failure.ts'
import { httpAccess } from '../../http-access.ts'
import { displayName, note, print, printError, printJson, printResult } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { exposedSecrets } from '../../secrets.ts'
import { changeLine, valueText } from '../../setting-changes.ts'
import { plainValue } from '../../setting-units.ts'
import { propertiesText, readFile, readJson } from '../../text-files.ts'

export interface WorkerOptions {
  /** The URL of the REST API of any worker. */
  readonly url: string
  /** A Kafka client properties file, whose credentials are used if the worker requires authentication. */
  readonly commandConfig?: string
  readonly json?: boolean
}

interface InstanceStatus {
  readonly state: string
  readonly worker_id: string
  readonly trace?: string
  readonly detail?: string
}

interface ConnectorStatus {
  readonly name: string
  readonly type: string
  readonly connector: InstanceStatus
  readonly tasks: readonly (InstanceStatus & { readonly id: number })[]
}

/** Lists the connectors with their states, and prints the errors of failed connectors. */
export async function listConnectors(options: WorkerOptions): Promise<void> {
  const all = await requestJson<Record<string, { readonly status: ConnectorStatus }>>(options, {
    path: '/connectors?expand=status',
  })
  const statuses = Object.values(all).map(({ status }) => status)
  if (options.json === true) return statuses.forEach(printJson)
  if (statuses.length === 0) return printError('There are no connectors.\n')
  const rows = statuses.map(({ name, type, connector, tasks }) => {
    const running = tasks.filter(({ state }) => state === 'RUNNING').length
    const problem = firstError({ connector, tasks }) ?? connector.detail?.split('\n', 1)[0] ?? ''
    return [name, type, connector.state, `${running}/${tasks.length}`, problem]
  })
  printTable(['CONNECTOR', 'TYPE', 'STATE', 'TASKS', 'PROBLEM'], rows)
}

export interface CreateOptions extends WorkerOptions {
  readonly config?: string
  readonly set?: readonly string[]
}

/** Creates a connector, or changes its configuration. */
export async function createConnector(name: string, options: CreateOptions): Promise<void> {
  const inFile = options.config === undefined ? {} : readConfig(options.config, name)
  const set = parseSettings(options.set ?? [])
  const flags = Object.entries(set).map(([key, value]) => ({ key, value }))
  const exposed = exposedSecrets('--set', flags, () => 'Put such settings in a file and use --config.')
  if (exposed !== null) note(exposed)
  const config = { ...inFile, ...set }
  if (Object.keys(config).length === 0)
    throw new UsageError(
      'The connector has no configuration.',
      'Give a JSON or properties file with --config, or settings with --set connector.class=file-source.',
    )
  const path = `/connectors/${encodeURIComponent(name)}/config`
  const before = await requestJson<Settings>(options, { path }).catch((error: unknown) => {
    // An error response usually means that the connector does not exist yet. If something else is wrong, the PUT below
    // reports it.
    if (error instanceof MillraceError && error.code === 'REQUEST_REFUSED') return null
    throw error
  })
  const after = await requestJson<{ readonly config: Settings }>(options, {
    method: 'PUT',
    path,
    body: { ...config, name },
  })
  if (options.json === true) return printJson({ connector: name, created: true })
  print(`Connector ${displayName(name)} is set up. Check its status: ${namedCommand('connector status', name)}\n`)
  if (before !== null) printChanges(before, after.config)
}

type Settings = Readonly<Record<string, string>>

function printChanges(before: Settings, after: Settings): void {
  for (const key of Object.keys({ ...before, ...after })) {
    if (before[key] === after[key]) continue
    if (isPublicSetting(key)) print(changeLine(key, valueText(key, before[key]), valueText(key, after[key])))
    else print(`  ${displayName(key)}: ${key in after ? 'has a new value' : 'was removed'}\n`)
  }
}

export interface Connector {
  readonly name: string
  readonly config: Readonly<Record<string, unknown>>
}

/** Reads connectors from a JSON file that holds one `{ "name": …, "config": { … } }` object or an array of them. */
export function readConnectors(path: string): readonly Connector[] {
  return [readJson(path, LIST_FORM)].flat().map((entry) => parseConnector(path, entry))
}

const LIST_FORM = 'Write [{ "name": "…", "config": { … } }].'

function parseConnector(path: string, json: unknown): Connector {
  const { name, config } = (json ?? {}) as Partial<Connector>
  if (typeof name === 'string' && typeof config === 'object' && config !== null)
    return { name, config: textOnly(path, config) }
  throw new UsageError(`${path} has a connector without name or config.`, LIST_FORM)
}

export async function createConnectors(url: string, connectors: readonly Connector[]): Promise<void> {
  for (const { name, config } of connectors)
    await requestJson({ url }, { method: 'PUT', path: `/connectors/${encodeURIComponent(name)}/config`, body: config })
}

/** Shows the state of a connector and its tasks, with the full trace of each failure. */
export async function connectorStatus(name: string, options: WorkerOptions): Promise<void> {
  const status = await requestJson<ConnectorStatus>(options, { path: `/connectors/${encodeURIComponent(name)}/status` })
  const { type, connector, tasks } = status
  if (options.json === true) printJson(status)
  else {
    print(`${displayName(name)} (${type}): ${connector.state}\n`)
    if (connector.detail !== undefined) print(`${connector.detail}\n`)
    const rows = tasks.map((task) => [String(task.id), task.state, task.worker_id, task.detail ?? ''])
    if (rows.length > 0) printTable(['TASK', 'STATE', 'WORKER', 'DETAIL'], rows)
    for (const { who, trace } of collectTraces(status)) print(`\n${who} has failed:\n${trace}\n`)
  }
  if (collectTraces(status).length > 0) commandProcess().exitCode = 1
}

/** Restarts a connector and its tasks, or only those that have failed. */
export async function restartConnector(
  name: string,
  options: WorkerOptions & { readonly onlyFailed?: boolean },
): Promise<void> {
  const query = `includeTasks=true&onlyFailed=${options.onlyFailed === true}`
  await requestJson(options, { method: 'POST', path: `/connectors/${encodeURIComponent(name)}/restart?${query}` })
  printResult(options, { connector: name, restarted: true }, `Connector ${displayName(name)} is restarted.`)
}

export type Action = 'pause' | 'resume' | 'stop' | 'delete'

const DONE: Readonly<Record<Action, string>> = {
  pause: 'paused',
  resume: 'resumed',
  stop: 'stopped',
  delete: 'deleted',
}

/** Pauses, resumes, stops or deletes a connector. */
export async function changeConnector(name: string, action: Action, options: WorkerOptions): Promise<void> {
  const path = `/connectors/${encodeURIComponent(name)}`
  await requestJson(
    options,
    action === 'delete' ? { method: 'DELETE', path } : { method: 'PUT', path: `${path}/${action}` },
  )
  printResult(options, { connector: name, [DONE[action]]: true }, `Connector ${displayName(name)} is ${DONE[action]}.`)
}

/** Deletes a connector after a confirmation. */
export async function deleteConnector(name: string, options: WorkerOptions & ConfirmOptions): Promise<void> {
  const effects = async () => {
    const { type, tasks } = await requestJson<ConnectorStatus>(options, {
      path: `/connectors/${encodeURIComponent(name)}/status`,
    })
    return [
      `The ${type} connector ${name} will stop its ${pluralize(tasks.length, 'task')} and lose its configuration. Its offsets stay.`,
    ]
  }
  if (await confirm(options, { question: `Delete connector ${name}?`, effects }))
    await changeConnector(name, 'delete', options)
}

function collectTraces({
  connector,
  tasks,
}: Pick<ConnectorStatus, 'connector' | 'tasks'>): readonly { readonly who: string; readonly trace: string }[] {
  const parts = [{ who: 'The connector', ...connector }, ...tasks.map((task) => ({ who: `Task ${task.id}`, ...task }))]
  return parts.flatMap(({ who, state, trace }) =>
    state === 'FAILED' ? [{ who, trace: trace ?? 'No error was reported.' }] : [],
  )
}

function firstError(status: Pick<ConnectorStatus, 'connector' | 'tasks'>): string | null {
  const [first] = collectTraces(status)
  return first === undefined ? null : (first.trace.split('\n')[0] ?? null)
}

/** Reads a JSON or properties file. The format is detected from the content, because a pipe has no file extension. */
function readConfigFile(path: string, fix: string): unknown {
  return readFile(path, fix, (bytes): unknown => {
    if (/\.json$/i.test(path) || /^\s*[[{"/]/.test(decodeProperties(bytes))) return JSON.parse(decodeText(bytes))
    const properties = parseProperties(propertiesText(path, bytes))
    for (const { key, line } of properties.filter(({ value }) => /^(["']).*\1$/.test(value)))
      note(`${path}:${line}: the quotation marks are part of the value of ${key}. A properties file needs none.`)
    return Object.fromEntries(properties.map(({ key, value }) => [key, value]))
  })
}

/** Reads a connector's configuration from a file that holds either a bare configuration or named connectors. */
function readConfig(path: string, name: string): Readonly<Record<string, unknown>> {
  const form = 'Give the configuration as { "connector.class": "…", … }, or as key=value lines.'
  const json = readConfigFile(path, form)
  if (Array.isArray(json)) {
    const connectors = json.map((entry) => parseConnector(path, entry))
    const wanted = connectors.find((connector) => connector.name === name)
    if (wanted !== undefined) return wanted.config
    throw new UsageError(
      `${path} has no connector ${name}, but ${connectors.map((connector) => connector.name).join(', ') || 'none'}.`,
      `Give one of these names. To create all beside a new cluster: millrace dev --connectors ${commandText(path)}`,
    )
  }
  if (typeof json !== 'object' || json === null) throw new UsageError(`${path} has no configuration.`, form)
  const { config } = json as { readonly config?: unknown }
  return textOnly(path, typeof config === 'object' && config !== null ? config : json)
}

/**
 * Checks that every setting is a string, number or boolean, as the worker requires. An array of such values is
 * converted to a comma-separated string. Throws `UsageError` for any other value.
 */
function textOnly(path: string, config: object): Readonly<Record<string, unknown>> {
  return Object.fromEntries(
    Object.entries(config).map(([key, value]: [string, unknown]) => {
      const items = Array.isArray(value) ? (value as readonly unknown[]) : []
      const isPlain = items.every(
        (item) => ['string', 'number', 'boolean'].includes(typeof item) && !String(item).includes(','),
      )
      if (Array.isArray(value) && isPlain) return [key, items.join(',')]
      if (typeof value === 'string') return [key, plainValue(key, value)]
      if (typeof value !== 'object' || value === null) return [key, value]
      throw new UsageError(`${path}: ${key} is not a string.`, `Use a comma-separated string, as in "${key}": "a,b".`)
    }),
  )
}

function parseSettings(settings: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(
    settings.map((setting) => {
      const end = setting.indexOf('=')
      if (end <= 0) throw new UsageError(`--set: "${setting}" is not key=value`, 'Use, for example, --set tasks.max=2.')
      const key = setting.slice(0, end)
      return [key, plainValue(key, setting.slice(end + 1))]
    }),
  )
}

/** Calls the REST API. Throws `MillraceError` with the worker's message. */
export async function requestJson<T>(options: WorkerOptions, request: WorkerRequest): Promise<T> {
  return (await callWorker(workerAccess(options), request)) as T
}

const FIXES = {
  unreachable: 'Start one with millrace dev --connect, or specify the URL of a worker with --url.',
  notAWorker: "Give --url the address of a worker's REST API (port 8083 by default), not that of the console.",
  401: 'Specify credentials with --command-config FILE, or with --url http://USER:PASSWORD@HOST:PORT.',
  404: 'List the connectors: millrace connector list.',
}

export function workerAccess({ url: text, commandConfig }: WorkerOptions): WorkerAccess {
  const url = URL.parse(text.includes('://') ? text : `http://${text}`)
  if (url === null)
    throw new UsageError(`--url: "${text}" is not a valid URL`, 'Use a worker URL, such as http://127.0.0.1:8083.')
  return { url, fixes: FIXES, authorize: () => authorizationFrom(commandConfig, url) }
}

/** Builds HTTP credentials from the SASL user in the client settings. Returns null if there is no such user. */
async function authorizationFrom(commandConfig: string | undefined, url: URL): Promise<string | null> {
  const { tls, sasl: given } = await clientConfig(givenSettings(commandConfig))
  const sasl = passwordOrToken(given)
  if (!sasl) return null
  if (tls && isUnencryptedUrl(url))
    throw new UsageError(
      `The worker at ${url.host} requires authentication, but the client settings allow their credentials only over TLS.`,
      'Use the https URL of a TLS proxy in front of the worker, or accept plain HTTP with --url http://USER:PASSWORD@HOST:PORT.',
    )
  return (await httpAccess({ sasl })).authorization
}
