import { MillraceError } from '@millrace/base'
import { type Acl, type AclFilter, aclsFor, type Admin, type ApplicationKind, type NewAcl } from '@millrace/client'
import { aclWarnings, checkAcls, findSharedPrefix, toPrincipal } from '@millrace/operations'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { note, print, printError, printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'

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
  readonly for?: ApplicationKind
  readonly table?: string
  readonly output?: string
  readonly deadLetterTopic?: string
  readonly retryTopic?: string
  readonly name?: string
  readonly dryRun?: boolean
  readonly ifExists?: boolean
}

interface Resource {
  readonly resourceType: ResourceType
  readonly resourceName: string
}

/** The fixed name of the cluster resource in ACLs. */
const CLUSTER_NAME = 'kafka-cluster'
/** Maps each parameter of `aclsFor` to the option that sets it when `--for` is used. */
const APPLICATION_FLAGS: Readonly<Record<string, string>> = {
  topics: '--topic',
  tables: '--table',
  outputs: '--output',
  group: '--group',
  transactionalId: '--transactional-id',
  deadLetterTopic: '--dead-letter-topic',
  retryTopic: '--retry-topic',
  name: '--name',
}

/** Lists ACLs. With a resource, lists all that apply to it, including prefixed and wildcard ACLs. */
export async function listAcls(options: AclOptions): Promise<void> {
  const [resource, another] = parseResources(options)
  if (another !== undefined) throw new UsageError('acl list takes one topic.', 'Run the command once for each topic.')
  const filter: AclFilter = {
    ...(resource === undefined ? {} : { ...resource, patternType: 'match' }),
    ...(options.user === undefined ? {} : { principal: toPrincipal(options.user) }),
  }
  await withClient(options, async ({ admin }) => printAcls(await admin.acls.list(filter), options))
}

/** Adds an ACL for each resource and operation, or the ACLs that a kind of application needs (`--for`). */
export async function addAcls(options: AclOptions): Promise<void> {
  const acls = buildAcls(options)
  if (options.dryRun === true) return printAcls(acls, options)
  await withClient(options, async (client) => {
    await checkAcls(client.admin, acls)
    for (const text of new Set(acls.flatMap((acl) => [...aclWarnings(acl)]))) note(`The ACL ${text}`)
    if (options.for === 'streams') await checkPrefix(client.admin, options.name ?? '', toPrincipal(options.user ?? ''))
    await client.admin.acls.create(acls)
    if (options.json === true) return acls.forEach(printJson)
    if (options.for !== undefined) printAcls(acls, options)
    print(`${acls.length === 1 ? 'The ACL was' : `${acls.length} ACLs were`} added.\n`)
  })
}

/** Refuses to grant a streams application a prefix that overlaps with another application's. */
async function checkPrefix(admin: Admin, name: string, principal: string): Promise<void> {
  const acls = await admin.acls.list({ resourceType: 'topic', patternType: 'prefixed', permission: 'allow' })
  // Repeating an earlier command exposes nothing new.
  if (acls.some((acl) => acl.principal === principal && acl.resourceName === `${name}-` && acl.operation === 'delete'))
    return
  const shared = findSharedPrefix({ name, principal }, { acls, topics: await admin.listTopics() })
  if (shared === null) return
  throw new MillraceError('REQUEST_REFUSED', shared.message, {
    fix: `${shared.fix} To accept the overlap, add the ACLs that --dry-run prints without --for, using --prefixed.`,
  })
}

/** Removes exactly the ACLs that `addAcls` would add for the same options. */
export async function removeAcls(options: AclOptions & ConfirmOptions): Promise<void> {
  const acls = buildAcls(options)
  await withClient(options, async ({ admin }) => {
    const effects = async () => {
      const found = await Promise.all(acls.map((acl) => admin.acls.list(acl)))
      return found.flat().map((acl) => `This ACL will be removed: ${aclText(acl)}.`)
    }
    if (!(await confirm(options, { question: 'Remove these ACLs?', effects }))) return
    const matches = await admin.acls.delete(acls)
    const removed = matches.flat()
    if (options.json === true) removed.forEach(printJson)
    else if (removed.length > 0)
      print(`${removed.length === 1 ? 'The ACL was' : `${removed.length} ACLs were`} removed.\n`)
    const missing = acls.filter((_, at) => matches[at]?.length === 0)
    if (missing.length === 0) return
    const problem = `No matching ACL was found: ${missing.map(aclText).join('; ')}.`
    // With `--for`, missing ACLs are not an error as long as we removed at least one. A user's applications share some
    // ACLs, so the missing ones may have been removed together with another application's.
    if (options.ifExists === true || (options.for !== undefined && removed.length > 0)) return note(problem)
    throw new MillraceError('REQUEST_REFUSED', problem, {
      fix: 'Compare the options with millrace acl list, or add --if-exists.',
    })
  })
}

function aclText({ permission, operation, patternType, resourceType, resourceName, principal }: Acl): string {
  return `${permission} ${operation} on ${patternType} ${resourceType} ${resourceName} for ${principal}`
}

function buildAcls(options: AclOptions): readonly Acl[] {
  const { user, host = '*' } = options
  if (user === undefined || user === '')
    throw new UsageError('The user is missing.', "Use --user ann, or --user '*' for all users.")
  const acls = options.for === undefined ? listedAcls(options) : applicationAcls(options.for, user, options)
  return acls.map((acl) => ({ ...acl, principal: toPrincipal(user), host }))
}

type Grant = Omit<Acl, 'principal' | 'host'>

function listedAcls(options: AclOptions): readonly Grant[] {
  const { allow, deny, prefixed = false, table, output, deadLetterTopic, retryTopic, name } = options
  if ([table, output, deadLetterTopic, retryTopic, name].some((value) => value !== undefined))
    throw new UsageError(
      '--table, --output, --dead-letter-topic, --retry-topic and --name require --for.',
      'Add --for KIND, or use --topic.',
    )
  const resources = parseResources(options)
  if (resources.length === 0)
    throw new UsageError('The resource is missing.', 'Use --topic, --group, --transactional-id or --cluster.')
  if ((allow === undefined) === (deny === undefined))
    throw new UsageError(
      'Exactly one of --allow, --deny and --for is required.',
      'Use --allow read,write, for example.',
    )
  const operations = (allow ?? deny ?? '').split(',').map((name) => name.trim().toLowerCase() as NewAcl['operation'])
  return resources.flatMap((resource) =>
    operations.map((operation) => ({
      ...resource,
      patternType: prefixed ? 'prefixed' : 'literal',
      operation,
      permission: allow === undefined ? 'deny' : 'allow',
    })),
  )
}

function applicationAcls(kind: ApplicationKind, user: string, options: AclOptions): readonly Grant[] {
  const { group, transactionalId, deadLetterTopic, retryTopic, name } = options
  const [topics, tables, outputs] = [options.topic, options.table, options.output].map(topicNames)
  if (options.prefixed === true)
    throw new UsageError(
      '--prefixed cannot be used with --for.',
      "End a name with * instead, as in --topic 'orders-*'.",
    )
  const parameters = Object.entries({
    topics,
    tables,
    outputs,
    group,
    transactionalId,
    deadLetterTopic,
    retryTopic,
    name,
  })
  try {
    return aclsFor({ user, kind, ...Object.fromEntries(parameters.filter(([, value]) => value !== undefined)) })
  } catch (error) {
    const { message, fix } = error as MillraceError
    const withFlags = (text: string): string =>
      text.replaceAll(/\w+(?=[,.])/g, (word) => APPLICATION_FLAGS[word] ?? word)
    throw new UsageError(withFlags(message), withFlags(fix ?? ''))
  }
}

function topicNames(list: string | undefined): readonly string[] {
  return list?.split(',').map((name) => name.trim()) ?? []
}

function parseResources({ topic, group, transactionalId, cluster }: AclOptions): readonly Resource[] {
  const named: readonly (readonly [ResourceType, string | undefined])[] = [
    ...topicNames(topic).map((name) => ['topic', name] as const),
    ['group', group],
    ['transactional-id', transactionalId],
    ['cluster', cluster === true ? CLUSTER_NAME : undefined],
  ]
  const found = named.flatMap(([resourceType, resourceName]) =>
    resourceName === undefined ? [] : [{ resourceType, resourceName }],
  )
  if (new Set(found.map(({ resourceType }) => resourceType)).size > 1)
    throw new UsageError('An ACL has one resource.', 'Run the command once for each resource, or use --for.')
  return found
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
