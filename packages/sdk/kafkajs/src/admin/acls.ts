import { ErrorCode } from '@millrace/base'
import type * as native from '@millrace/client'
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from '../constants.ts'
import { protocolError } from '../error-mapping.ts'
import { SUCCESS } from './calls.ts'
import type {
  Acl,
  AclFilter,
  AclResource,
  DeleteAclResponse,
  DescribeAclResource,
  DescribeAclResponse,
  Request,
} from './types.ts'
import { checkArray, checkField, ensure, isString } from './validation.ts'

type Codes = Readonly<Record<string, number>>

const STRING_FIELDS = ['principal', 'host', 'resourceName'] as const

/**
 * The ACL fields that KafkaJS encodes as numbers. `label` is the field's name in error messages, and `nativeField` is
 * its name in the native client.
 */
const CODED_FIELDS = [
  { field: 'operation', label: 'operation', nativeField: 'operation', codes: AclOperationTypes },
  { field: 'resourcePatternType', label: 'resource pattern', nativeField: 'patternType', codes: ResourcePatternTypes },
  { field: 'permissionType', label: 'permission', nativeField: 'permission', codes: AclPermissionTypes },
  { field: 'resourceType', label: 'resource', nativeField: 'resourceType', codes: AclResourceTypes },
] as const

export async function createAcls(admin: native.Admin, { acl }: Request<'createAcls'>): Promise<boolean> {
  checkEntries('ACL', acl, isString)
  await admin.acls.create(acl.map((entry) => toNativeFields(entry, ['unknown', 'any', 'match']) as native.NewAcl))
  return true
}

export async function describeAcls(admin: native.Admin, filter: AclFilter): Promise<DescribeAclResponse> {
  for (const field of STRING_FIELDS) ensure(isOptionalString(filter[field]), `Invalid ${field}: use a string`)
  for (const { field, label, codes } of CODED_FIELDS)
    ensure(
      toName(codes, filter[field]),
      `Invalid ${label}${field === 'resourcePatternType' ? ' filter' : ''} type ${filter[field]}`,
    )
  const resources = new Map<string, DescribeAclResource>()
  for (const acl of await admin.acls.list(toNativeFilter(filter))) {
    const key = `${acl.resourceType} ${acl.patternType} ${acl.resourceName}`
    const resource = resources.get(key) ?? { ...toResource(acl), acls: [] }
    resource.acls.push(toAcl(acl))
    resources.set(key, resource)
  }
  return { resources: [...resources.values()] } as DescribeAclResponse
}

export async function deleteAcls(admin: native.Admin, { filters }: Request<'deleteAcls'>): Promise<DeleteAclResponse> {
  checkEntries('ACL Filter', filters, isOptionalString)
  const deleted = await admin.acls.delete(filters.map(toNativeFilter))
  const filterResponses = deleted.map((acls) => ({
    ...SUCCESS,
    matchingAcls: acls.map((acl) => ({ ...SUCCESS, ...toResource(acl), ...toAcl(acl) })),
  }))
  return { filterResponses } as DeleteAclResponse
}

function isOptionalString(value: unknown): boolean {
  return value === undefined || isString(value)
}

function checkEntries(what: string, entries: readonly AclFilter[], isValidString: (value: unknown) => boolean): void {
  checkArray(what, entries)
  ensure(entries.length > 0, `Empty ${what} array`)
  for (const field of STRING_FIELDS) {
    const isValid = entries.every((entry) => isValidString(entry[field]))
    ensure(isValid, `Invalid ${what} array: a ${field} is not a string`)
  }
  for (const { field, label, codes } of CODED_FIELDS)
    checkField(`${label} type`, entries, field, (code) => toName(codes, code))
}

function toNativeFilter(filter: AclFilter): native.AclFilter {
  return { resourceType: 'any', ...toNativeFields(filter, ['unknown']) }
}

/**
 * Converts an ACL or filter for the native client, omitting wildcard fields. Throws INVALID_REQUEST, as a broker would,
 * if one of the `CODED_FIELDS` has a value listed in `invalid`.
 */
function toNativeFields(entry: AclFilter, invalid: readonly string[]): native.AclFilter {
  const fields: Record<string, string> = {}
  for (const field of STRING_FIELDS) if (entry[field] !== undefined) fields[field] = entry[field]
  for (const { field, nativeField, codes } of CODED_FIELDS) {
    const name = toName(codes, entry[field]) ?? 'unknown'
    if (invalid.includes(name))
      throw protocolError(ErrorCode.INVALID_REQUEST, `The ${field} cannot be ${name.toUpperCase()}`)
    if (name !== 'any') fields[nativeField] = name
  }
  return fields
}

function toResource({ resourceType, resourceName, patternType }: native.Acl): AclResource {
  return {
    resourceType: toCode(AclResourceTypes, resourceType),
    resourceName,
    resourcePatternType: toCode(ResourcePatternTypes, patternType),
  }
}

function toAcl({ principal, host, operation, permission }: native.Acl): Acl {
  return {
    principal,
    host,
    operation: toCode(AclOperationTypes, operation),
    permissionType: toCode(AclPermissionTypes, permission),
  }
}

/** Converts a KafkaJS code to the native client's name, such as `TRANSACTIONAL_ID` to `transactional-id`. */
function toName(codes: Codes, code: unknown): string | undefined {
  const key = Object.keys(codes).find((name) => codes[name] === code)
  return key?.toLowerCase().replaceAll('_', '-')
}

/** Converts a native name to its KafkaJS code. Names that KafkaJS does not know become 0 (`UNKNOWN`). */
function toCode(codes: Codes, name: string): number {
  return codes[name.toUpperCase().replaceAll('-', '_')] ?? 0
}
