import type { FastifyInstance } from 'fastify'
import type { Config } from '../subjects/config.ts'
import { restErrors } from '../subjects/rest-error.ts'
import { changeConfig, changeMode, configFor, deleteConfig, deleteMode, modeFor } from '../subjects/settings.ts'
import { permissionsOf } from './access.ts'
import { readBody, Parameters } from './parameters.ts'
import type { Requests } from './requests.ts'

/** Each route also exists without a subject, for the default context. */
const PATHS = ['', '/:subject']

/** Adds the `/config` and `/mode` routes. */
export function addSettingRoutes(server: FastifyInstance, requests: Requests): void {
  for (const path of PATHS) {
    addConfigRoutes(server, requests, `/config${path}`)
    addModeRoutes(server, requests, `/mode${path}`)
  }
}

function addConfigRoutes(server: FastifyInstance, requests: Requests, path: string): void {
  const { state, limits } = requests
  server.get(path, async (request) => {
    const parameters = new Parameters(request)
    const { subject } = parameters
    permissionsOf(request).checkSettings('DESCRIBE_CONFIGS', subject)
    return requests.readLatest(() => {
      if (parameters.flag('defaultToGlobal')) return configFor(state, subject)
      const own = state.configs.get(subject)
      if (own === undefined && subject !== '') throw restErrors.noConfig(subject)
      const { compatibilityLevel } = subject === '' ? { compatibilityLevel: 'BACKWARD' } : configFor(state, subject)
      return { compatibilityLevel, ...own }
    })
  })
  server.put(path, async (request) => {
    const { subject } = new Parameters(request)
    permissionsOf(request).checkSettings('ALTER_CONFIGS', subject)
    const body = readBody(request)
    const config = await requests.change(() => changeConfig(state, { subject, request: body }, limits))
    return asRequested(config, body)
  })
  server.delete(path, async (request) => {
    const { subject } = new Parameters(request)
    permissionsOf(request).checkSettings('ALTER_CONFIGS', subject)
    return requests.change(() => deleteConfig(state, subject))
  })
}

/**
 * Builds a response that contains only the settings named in the request. For an empty request, it contains the
 * compatibility level. The level's key is `compatibility` here, not `compatibilityLevel`.
 */
function asRequested({ compatibilityLevel: compatibility, ...others }: Config, body: object): object {
  const named = Object.keys(body).length === 0 ? { compatibility } : body
  return Object.fromEntries(Object.entries({ compatibility, ...others }).filter(([name]) => name in named))
}

function addModeRoutes(server: FastifyInstance, requests: Requests, path: string): void {
  const { state, limits } = requests
  server.get(path, async (request) => {
    const parameters = new Parameters(request)
    const { subject } = parameters
    permissionsOf(request).checkSettings('DESCRIBE_CONFIGS', subject)
    return requests.readLatest(() => {
      if (parameters.flag('defaultToGlobal')) return { mode: modeFor(state, subject) }
      const own = state.modes.get(subject)
      if (own === undefined && subject !== '') throw restErrors.noMode(subject)
      return { mode: own ?? 'READWRITE' }
    })
  })
  server.put(path, async (request) => {
    const parameters = new Parameters(request)
    const change = { subject: parameters.subject, request: readBody(request), force: parameters.flag('force') }
    permissionsOf(request).checkSettings('ALTER_CONFIGS', change.subject)
    return { mode: await requests.change(() => changeMode(state, change, limits)) }
  })
  server.delete(path, async (request) => {
    const parameters = new Parameters(request)
    const deletion = { subject: parameters.subject, recursive: parameters.flag('recursive') }
    permissionsOf(request).checkSettings('ALTER_CONFIGS', deletion.subject)
    return { mode: await requests.change(() => deleteMode(state, deletion)) }
  })
}
