import {
  AclTable,
  PATTERN_CODES,
  PERMISSION_CODES,
  toQuotaEntity,
  quotaEntityParts,
  quotaKey,
} from '@millrace/security'
import type {
  Acl,
  ClientQuota,
  QuotaEntity,
  QuotaName,
  ScramCredential,
  ScramMechanism,
  Operation,
  ResourceType,
} from '@millrace/security'
import type { MetadataRecord, RecordValue } from '../records/records.ts'

/** Kafka's numeric codes for the SCRAM mechanisms. */
const MECHANISMS = { 'SCRAM-SHA-256': 1, 'SCRAM-SHA-512': 2 } as const
const NO_BYTES = new Uint8Array(0)

/** The part of the cluster's state with credentials, ACLs and quotas. Only records change it. */
export class SecurityState {
  readonly acls = new AclTable()
  readonly scramUsers = new Map<string, ReadonlyMap<ScramMechanism, ScramCredential>>()
  private quotaMap = new Map<string, ClientQuota>()
  /**
   * True once a caller holds a reference to the quota map, which means that the next change must copy the map first.
   * Copying on every change would make it slow to load a snapshot with thousands of quotas.
   */
  private isQuotaMapShared = false

  get quotas(): ReadonlyMap<string, ClientQuota> {
    this.isQuotaMapShared = true
    return this.quotaMap
  }

  changeAcl({ removed, ...value }: RecordValue<'acl'>): void {
    const acl: Acl = {
      ...value,
      resourceType: value.resourceType as ResourceType,
      operation: value.operation as Operation,
      pattern: value.pattern === PATTERN_CODES.literal ? 'literal' : 'prefixed',
      permission: value.permission === PERMISSION_CODES.allow ? 'allow' : 'deny',
    }
    if (removed) this.acls.remove(acl)
    else this.acls.add(acl)
  }

  changeScramCredential(record: RecordValue<'scramCredential'>): void {
    const { user } = record
    const mechanism = record.mechanism === MECHANISMS['SCRAM-SHA-256'] ? 'SCRAM-SHA-256' : 'SCRAM-SHA-512'
    const next = new Map(this.scramUsers.get(user))
    if (record.removed) next.delete(mechanism)
    else next.set(mechanism, toCredential(record))
    if (next.size > 0) this.scramUsers.set(user, next)
    else this.scramUsers.delete(user)
  }

  changeQuota({ removed, entity: parts, limit, value }: RecordValue<'clientQuota'>): void {
    const entity = toQuotaEntity(parts)
    const key = quotaKey(entity)
    const limits = new Map(this.quotaMap.get(key)?.limits)
    if (removed) limits.delete(limit as QuotaName)
    else limits.set(limit as QuotaName, value)
    if (this.isQuotaMapShared) this.replaceQuotas(this.quotaMap)
    if (limits.size > 0) this.quotaMap.set(key, { entity, limits })
    else this.quotaMap.delete(key)
  }

  /**
   * Replaces this state with a copy of another. The ACL table is updated in place, because authorizers hold a reference
   * to it.
   */
  copyFrom({ acls, scramUsers, quotas }: SecurityState): void {
    this.acls.copyFrom(acls)
    this.scramUsers.clear()
    for (const [user, credentials] of scramUsers) this.scramUsers.set(user, credentials)
    this.replaceQuotas(quotas)
  }

  private replaceQuotas(quotas: Iterable<readonly [string, ClientQuota]>): void {
    this.quotaMap = new Map(quotas)
    this.isQuotaMapShared = false
  }
}

/**
 * Copies a credential out of its record, because the record's bytes are views that would pin the whole entry or
 * snapshot.
 */
function toCredential({ iterations, salt, storedKey, serverKey }: RecordValue<'scramCredential'>): ScramCredential {
  return {
    iterations,
    salt: Uint8Array.from(salt),
    storedKey: Uint8Array.from(storedKey),
    serverKey: Uint8Array.from(serverKey),
  }
}

/** The record that adds or removes an ACL. */
export function aclRecord(acl: Acl, removed = false): MetadataRecord {
  const value = {
    ...acl,
    removed,
    pattern: PATTERN_CODES[acl.pattern],
    permission: PERMISSION_CODES[acl.permission],
  }
  return { name: 'acl', value }
}

/** The record that sets a user's credential, or removes it (null). */
export function scramRecord(
  user: string,
  mechanism: ScramMechanism,
  credential: ScramCredential | null,
): MetadataRecord {
  const { iterations, salt, storedKey, serverKey } = credential ?? NO_CREDENTIAL
  const removed = credential === null
  const value = { removed, user, mechanism: MECHANISMS[mechanism], iterations, salt, storedKey, serverKey }
  return { name: 'scramCredential', value }
}

const NO_CREDENTIAL: ScramCredential = { iterations: 0, salt: NO_BYTES, storedKey: NO_BYTES, serverKey: NO_BYTES }

/** The record that sets one limit of a quota, or removes it (null). */
export function quotaRecord(entity: QuotaEntity, limit: QuotaName, value: number | null): MetadataRecord {
  const parts = quotaEntityParts(entity)
  return { name: 'clientQuota', value: { removed: value === null, entity: parts, limit, value: value ?? 0 } }
}
