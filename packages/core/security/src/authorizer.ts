import { AUTHORIZER_CLASSES, type Properties } from '@millrace/settings'
import type { Acls } from './acl-table.ts'
import type { Operation, ResourceType } from './acls.ts'
import type { Caller } from './principal.ts'
import { StandardAuthorizer } from './standard-authorizer.ts'

/** Authorizes the operations of a caller. Without an authorizer everything is allowed. */
export interface Authorizer {
  isAllowed(caller: Caller, operation: Operation, type: ResourceType, name: string): boolean
  /** Whether there can be a resource of this type on which the operation is allowed. */
  isAllowedOnAny(caller: Caller, operation: Operation, type: ResourceType): boolean
  /** The allowed operations on a resource as bits: `1 << operation`. */
  allowedOperations(caller: Caller, type: ResourceType, name: string): number
}

/**
 * The authorizer that `authorizer.class.name` in a node's properties asks for; null if it is not set. Throws for an unknown class, because
 * the node would be open otherwise.
 */
export function createAuthorizer(properties: Properties, acls: Acls): Authorizer | null {
  const name = properties.get('authorizer.class.name')?.trim() ?? ''
  if (name === '') return null
  if (!AUTHORIZER_CLASSES.includes(name)) throw new Error(`authorizer.class.name: unknown class ${name}`)
  return new StandardAuthorizer(acls, {
    superUsers: (properties.get('super.users') ?? '').split(';').map((one) => one.trim()),
    allowWithoutAcls: properties.get('allow.everyone.if.no.acl.found')?.trim().toLowerCase() === 'true',
  })
}
