// Kafka's `broker-loggers` resource (KIP-412). Log levels live in each broker's memory, so these requests are not
// forwarded to the controller.
import { ErrorCode } from '@millrace/base'
import type { AlterConfigsResponse, IncrementalAlterConfigsRequest } from '@millrace/protocol'
import { LOG_LEVELS, type LoggerName, LOGGERS, type LogLevel, parseLogLevel } from '@millrace/settings'
import type { Failure } from '../access/access.ts'
import { alterConfigsError } from '../controller/error-responses.ts'
import { forwardToController } from '../controller/forwarding.ts'
import type { Handler, HandlerDeps } from '../handler-deps.ts'
import { ResourceType } from './resource-types.ts'

type Resource = IncrementalAlterConfigsRequest['resources'][number]

const SET = 0
const DELETE = 1
const SUCCESS = { errorCode: ErrorCode.NONE, errorMessage: null }

/** The loggers by name, including the names that runbooks for Kafka use. */
export const LOGGER_NAMES: ReadonlyMap<string, LoggerName> = new Map<string, LoggerName>([
  ...LOGGERS.map((name) => [name, name] as const),
  ['kafka.controller', 'controller'],
  ['kafka.request.logger', 'requests'],
  ['kafka.server', 'broker'],
])

const forward = forwardToController<IncrementalAlterConfigsRequest, AlterConfigsResponse>(alterConfigsError)

/** Changes the log levels of this broker, and forwards all other resources to the controller. */
export const incrementalAlterConfigs: Handler<IncrementalAlterConfigsRequest, AlterConfigsResponse> = (
  exchange,
  request,
  deps,
) => {
  const { loggers, others } = Object.groupBy(request.resources, ({ resourceType }) =>
    resourceType === ResourceType.BROKER_LOGGER ? 'loggers' : 'others',
  )
  if (loggers === undefined) return forward(exchange, request, deps)
  const responses = loggers.map((resource) => {
    const { resourceType, resourceName } = resource
    const changes = parseChanges(resource, deps)
    if ('errorCode' in changes) return { ...changes, resourceType, resourceName }
    if (!request.validateOnly) for (const [logger, level] of changes) deps.debug()?.log.setLevel(logger, level)
    return { ...SUCCESS, resourceType, resourceName }
  })
  if (others === undefined) return exchange.respond({ throttleTimeMs: 0, responses })
  const rest = { ...request, resources: others }
  exchange.narrow(rest, (response) => ({ ...response, responses: [...response.responses, ...responses] }))
  forward(exchange, rest, deps)
}

/** Returns the error for a resource that names another broker, or null. */
export function otherBrokerError(name: string, { broker }: HandlerDeps): Failure | null {
  const { nodeId } = broker.config
  if (name === String(nodeId)) return null
  const errorMessage = `this is broker ${nodeId}; send the request to broker ${name.slice(0, 20)}`
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
}

function parseChanges(resource: Resource, deps: HandlerDeps): Map<LoggerName, LogLevel | null> | Failure {
  const invalid = (errorMessage: string): Failure => ({ errorCode: ErrorCode.INVALID_CONFIG, errorMessage })
  const changes = new Map<LoggerName, LogLevel | null>()
  for (const { name, configOperation, value } of resource.configs) {
    const logger = LOGGER_NAMES.get(name)
    if (logger === undefined) return invalid(`there is no logger ${name.slice(0, 100)}; use ${LOGGERS.join(', ')}`)
    if (configOperation !== SET && configOperation !== DELETE)
      return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'a log level can only be set or deleted' }
    const level = configOperation === SET ? parseLogLevel(value ?? '') : null
    if (configOperation === SET && level === null)
      return invalid(`the level of ${name} must be one of ${LOG_LEVELS.join(', ').toUpperCase()}`)
    changes.set(logger, level)
  }
  return otherBrokerError(resource.resourceName, deps) ?? changes
}
