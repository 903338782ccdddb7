import { type LogFields, RateLimitedLog, type World } from '@millrace/base'
import { ANONYMOUS, Operation, ResourceType } from '@millrace/security'
import type { Exchange } from '../connections/exchange.ts'
import { auditSubjects } from './administrative-requests.ts'

/** The maximum number of resources in one log entry. A request can name thousands of topics. */
const MAX_SUBJECTS = 20
/**
 * The maximum number of characters logged per resource. It is enough for the longest topic name plus details such as
 * the partition count.
 */
const MAX_SUBJECT = 500

/**
 * Logs which client performed or attempted an operation. To prevent flooding, events that even an unauthorized client
 * can trigger are logged at most once every ten seconds.
 */
export class AuditLog {
  private readonly world: World
  private readonly limited: RateLimitedLog

  constructor(world: World) {
    this.world = world
    this.limited = new RateLimitedLog(world.log, world.clock)
  }

  denied(exchange: Exchange, { operation, type, name }: Decision): void {
    const resource = `${enumName(ResourceType, type)}:${name.slice(0, 249)}`
    const fields = { ...senderFields(exchange), operation: enumName(Operation, operation), resource }
    this.limited.warn(`denied ${exchange.api.name}`, fields, 'a request was denied')
  }

  /** Logs why a consumer gets no offsets, which its retriable error does not tell. */
  awaitsUndelete(fields: LogFields): void {
    this.limited.warn(
      'awaits undelete',
      fields,
      'a consumer waits for the offsets of a deleted topic; undelete the topic, create it again, or stop assigning it',
    )
  }

  /**
   * Logs an accepted administrative request. `request` holds only the parts that passed authorization. If the node has
   * no authorizer, anonymous requests are not logged.
   */
  accepted(exchange: Exchange, request: unknown, hasAuthorizer: boolean): void {
    if (!hasAuthorizer && exchange.connection.caller.principal === ANONYMOUS) return
    const subjects = auditSubjects(exchange.api, request)
    if (subjects.length === 0) return
    const shown = subjects.slice(0, MAX_SUBJECTS).map((subject) => subject.slice(0, MAX_SUBJECT))
    const fields = { ...senderFields(exchange), subjects: shown, count: subjects.length }
    this.world.log.info(fields, 'an administrative request was accepted')
  }
}

export interface Decision {
  readonly operation: Operation
  readonly type: ResourceType
  readonly name: string
}

function senderFields({ connection, api, clientId }: Exchange): Record<string, unknown> {
  const { principal, host } = connection.caller
  return { principal: `${principal.type}:${principal.name}`, host, clientId, request: api.name }
}

function enumName(numbers: Readonly<Record<string, number>>, number: number): string {
  const [name = String(number)] = Object.entries(numbers).find(([, value]) => value === number) ?? []
  return name
}
