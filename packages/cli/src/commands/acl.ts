import type { Acl, AclFilter, NewAcl } from '@millrace/client'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'
import { print, printError, printJson, printTable } from '../output.ts'

type ResourceType = NewAcl['resourceType']

interface AclOptions extends ClusterOptions {
  readonly topic?: string
  readonly group?: string
  readonly transactionalId?: string
  readonly cluster?: boolean
  readonly prefixed?: boolean
  readonly user?: string
  readonly host?: string
  readonly allow?: string
  readonly deny?: string
}

interface Resource {
  readonly resourceType: ResourceType
  readonly resourceName: string
}

/** The name of the only resource of the type cluster. */
const CLUSTER_NAME = 'kafka-cluster'

/** Lists ACLs. With a resource, lists all that apply to it, including prefixed and wildcard ACLs. */
export async function listAcls(options: AclOptions): Promise<void> {
  const resource = resourceOf(options)
  const filter: AclFilter = {
    ...(resource === null ? {} : { ...resource, patternType: 'match' }),
    ...(options.user === undefined ? {} : { principal: principalOf(options.user) }),
  }
  await withClient(options, async ({ admin }) => printAcls(await admin.acls.list(filter), options))
}

/** Adds an ACL for each operation. */
export async function addAcls(options: AclOptions): Promise<void> {
  const acls = aclsOf(options)
  await withClient(options, async ({ admin }) => {
    await admin.acls.create(acls)
    if (options.json === true) acls.forEach(printJson)
    else print(`${acls.length === 1 ? 'The ACL was' : `${acls.length} ACLs were`} added.\n`)
  })
}

/** Removes exactly the ACLs that the same options add. */
export async function removeAcls(options: AclOptions): Promise<void> {
  const acls = aclsOf(options)
  await withClient(options, async ({ admin }) => {
    const removed = (await admin.acls.delete(acls)).flat()
    if (options.json === true) return removed.forEach(printJson)
    if (removed.length === 0) print('No matching ACL was found.\n')
    else print(`${removed.length === 1 ? 'The ACL was' : `${removed.length} ACLs were`} removed.\n`)
  })
}

function aclsOf(options: AclOptions): readonly Required<NewAcl>[] {
  const { allow, deny, user, host = '*', prefixed = false } = options
  const resource = resourceOf(options)
  if (resource === null)
    throw new UsageError('The resource is missing.', 'Use --topic, --group, --transactional-id or --cluster.')
  if (user === undefined) throw new UsageError('The user is missing.', "Use --user ann, or --user '*' for all users.")
  if ((allow === undefined) === (deny === undefined))
    throw new UsageError('Exactly one of --allow and --deny is required.', 'Use --allow read,write, for example.')
  const operations = (allow ?? deny ?? '').split(',').map((one) => one.trim().toLowerCase() as NewAcl['operation'])
  return operations.map((operation) => ({
    ...resource,
    patternType: prefixed ? 'prefixed' : 'literal',
    principal: principalOf(user),
    host,
    operation,
    permission: allow === undefined ? 'deny' : 'allow',
  }))
}

/** A name with a type, such as `Group:x`, is used as it is. */
function principalOf(user: string): string {
  return /^[A-Za-z]+:./.test(user) ? user : `User:${user}`
}

function resourceOf({ topic, group, transactionalId, cluster }: AclOptions): Resource | null {
  const named: readonly (readonly [ResourceType, string | undefined])[] = [
    ['topic', topic],
    ['group', group],
    ['transactional-id', transactionalId],
    ['cluster', cluster === true ? CLUSTER_NAME : undefined],
  ]
  const found = named.flatMap(([resourceType, resourceName]) =>
    resourceName === undefined ? [] : [{ resourceType, resourceName }],
  )
  if (found.length > 1) throw new UsageError('An ACL has one resource.', 'Run the command once for each resource.')
  return found[0] ?? null
}

function printAcls(acls: readonly Acl[], { json }: ClusterOptions): void {
  if (json === true) return acls.forEach(printJson)
  if (acls.length === 0) return printError('No ACLs were found.\n')
  const nameOf = ({ resourceName, patternType }: Acl): string =>
    patternType === 'prefixed' ? `${resourceName}…` : resourceName
  const rows = acls.map((acl) => [
    acl.resourceType,
    nameOf(acl),
    acl.principal,
    acl.permission,
    acl.operation,
    acl.host,
  ])
  printTable(['RESOURCE', 'NAME', 'PRINCIPAL', 'RULE', 'OPERATION', 'HOST'], rows.toSorted(byText))
}

function byText(a: readonly string[], b: readonly string[]): number {
  return a.join(' ') < b.join(' ') ? -1 : 1
}
