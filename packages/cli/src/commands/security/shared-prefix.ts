import { MillraceError } from '@millrace/base'
import { type Admin, type Client, isAuthorizationError } from '@millrace/client'
import { hasStrictGuards } from '@millrace/settings'
import { note } from '../../output.ts'

const TOPOLOGY = '-topology'

/**
 * Guards the ACLs of a streams application, which cover every topic that starts with its name. If they would cover
 * another user's application, or the other way round, this warns. It refuses if the cluster has strict guards.
 */
export async function checkPrefix({ admin }: Client, name: string, principal: string): Promise<void> {
  const prefix = `${name}-`
  const acls = await admin.acls.list({
    resourceType: 'topic',
    patternType: 'prefixed',
    operation: 'delete',
    permission: 'allow',
  })
  const own = acls.filter((acl) => acl.principal === principal).map(({ resourceName }) => resourceName)
  const started = (await admin.listTopics())
    .filter((topic) => topic.name.endsWith(TOPOLOGY) && topic.name.startsWith(prefix))
    .map((topic) => `${topic.name.slice(0, -TOPOLOGY.length)}-`)
  const other = [...started, ...acls.map(({ resourceName }) => resourceName)]
    .filter((found) => found.endsWith('-') && found !== prefix && !own.includes(found))
    .find((found) => found.startsWith(prefix) || prefix.startsWith(found))
  if (other === undefined) return
  const [wide, narrow] = [name, other.slice(0, -1)].toSorted()
  const message = `The ACLs for the prefix ${wide}- also allow reading and deleting the topics of the application ${narrow}.`
  const fix = `Choose a name that does not overlap, or grant each internal topic of ${wide} by name with --topic and --allow.`
  if (await isStrict(admin)) throw new MillraceError('REQUEST_REFUSED', message, { fix })
  note(`${message} ${fix}`)
}

async function isStrict(admin: Admin): Promise<boolean> {
  try {
    const { controllerId } = await admin.describeCluster()
    const [settings = []] = await admin.configs.describe([{ type: 'broker', name: String(controllerId) }])
    return hasStrictGuards(new Map(settings.map(({ name, value }) => [name, value ?? ''])))
  } catch (error) {
    if (isAuthorizationError(error)) return false
    throw error
  }
}
