import { MIGRATION_TOPIC } from '@millrace/base'
import { type Authorizer, type Caller, CLUSTER_NAME, Operation, ResourceType } from '@millrace/security'

/** The operations that exist for each type of resource, as bits: `1 << operation`. */
export const TOPIC_OPERATIONS = toBitField(
  Operation.READ,
  Operation.WRITE,
  Operation.CREATE,
  Operation.DELETE,
  Operation.ALTER,
  Operation.DESCRIBE,
  Operation.DESCRIBE_CONFIGS,
  Operation.ALTER_CONFIGS,
)
export const GROUP_OPERATIONS = toBitField(
  Operation.READ,
  Operation.DELETE,
  Operation.DESCRIBE,
  Operation.DESCRIBE_CONFIGS,
  Operation.ALTER_CONFIGS,
)
export const CLUSTER_OPERATIONS = toBitField(
  Operation.CREATE,
  Operation.ALTER,
  Operation.DESCRIBE,
  Operation.CLUSTER_ACTION,
  Operation.DESCRIBE_CONFIGS,
  Operation.ALTER_CONFIGS,
  Operation.IDEMPOTENT_WRITE,
)

function toBitField(...operations: readonly Operation[]): number {
  return operations.reduce((all, operation) => all | (1 << operation), 0)
}

/** Called when an operation of a request was denied. */
export type OnDenied = (operation: Operation, type: ResourceType, name: string) => void

/**
 * The permissions of one request's principal. The `may…` methods authorize operations and log denials. The `can…`
 * methods do not log, and are for filtering responses.
 */
export class Permissions {
  private readonly authorizer: Authorizer
  private readonly caller: Caller
  private readonly denied: OnDenied

  constructor(authorizer: Authorizer, caller: Caller, denied: OnDenied) {
    this.authorizer = authorizer
    this.caller = caller
    this.denied = denied
  }

  may(operation: Operation, type: ResourceType, name: string): boolean {
    const allowed = this.authorizer.isAllowed(this.caller, operation, type, name)
    if (!allowed) this.denied(operation, type, name)
    return allowed
  }

  mayTopic(operation: Operation, name: string): boolean {
    // The records of this topic make brokers delete ACLs, so only a user who may do that can write them.
    if (name === MIGRATION_TOPIC && operation === Operation.WRITE && !this.mayCluster(Operation.ALTER)) return false
    return this.may(operation, ResourceType.TOPIC, name)
  }

  mayGroup(operation: Operation, id: string): boolean {
    return this.may(operation, ResourceType.GROUP, id)
  }

  mayCluster(operation: Operation): boolean {
    return this.may(operation, ResourceType.CLUSTER, CLUSTER_NAME)
  }

  mayTransactionalId(operation: Operation, id: string): boolean {
    return this.may(operation, ResourceType.TRANSACTIONAL_ID, id)
  }

  /** Whether the ACLs allow the operation on at least one topic, which need not exist. */
  mayAnyTopic(operation: Operation): boolean {
    return this.authorizer.isAllowedOnAny(this.caller, operation, ResourceType.TOPIC)
  }

  canDescribe(type: ResourceType, name: string): boolean {
    return this.can(Operation.DESCRIBE, type, name)
  }

  /** Like {@link may}, but a denial is not logged: for checks that have a fallback. */
  can(operation: Operation, type: ResourceType, name: string): boolean {
    return this.authorizer.isAllowed(this.caller, operation, type, name)
  }

  canCluster(operation: Operation): boolean {
    return this.can(operation, ResourceType.CLUSTER, CLUSTER_NAME)
  }

  topicOperations(name: string): number {
    return this.authorizer.allowedOperations(this.caller, ResourceType.TOPIC, name) & TOPIC_OPERATIONS
  }

  groupOperations(id: string): number {
    return this.authorizer.allowedOperations(this.caller, ResourceType.GROUP, id) & GROUP_OPERATIONS
  }

  /** The authorized cluster operations as a bit field, or 0 if the principal may not describe the cluster. */
  clusterOperations(): number {
    if (!this.mayCluster(Operation.DESCRIBE)) return 0
    return this.authorizer.allowedOperations(this.caller, ResourceType.CLUSTER, CLUSTER_NAME) & CLUSTER_OPERATIONS
  }
}
