// This file must not import vitest, because the random search scripts import it and run outside vitest.
import type { Logger } from '@millrace/base'
import type { ConnectionOptions } from '@millrace/client'
import type { App, RunOptions } from '@millrace/streams'
import type { TestApplication, TestCluster } from '@millrace/testing'

const ignore = (): void => undefined
export const LOG: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore, child: () => LOG }

/** Builds the description from which the test cluster derives an application's ACLs. */
export function applicationOf(app: App, { onError }: Pick<RunOptions, 'onError'> = {}): TestApplication {
  const { nodes } = app.topology()
  const topicsOf = (...roles: readonly string[]): string[] =>
    nodes.flatMap((node) => (node.kind !== 'step' && roles.includes(node.role) ? [node.topic] : []))
  return {
    kind: 'streams',
    user: app.name,
    name: app.name,
    topics: topicsOf('stream'),
    tables: topicsOf('table', 'global'),
    outputs: topicsOf('topic'),
    ...(typeof onError === 'object' && { deadLetterTopic: onError.deadLetter }),
  }
}

/**
 * Returns the application's connection options. On a secured cluster, its user has the standard ACLs for streams, and
 * may also create output topics, which most tests rely on.
 */
export async function connectionFor(
  cluster: TestCluster,
  app: App,
  options: Pick<RunOptions, 'onError'> = {},
): Promise<ConnectionOptions> {
  if (cluster.ca === null) return cluster.connection
  const application = applicationOf(app, options)
  const { outputs = [], deadLetterTopic = [] } = application
  const grant = { resourceType: 'topic', principal: `User:${app.name}`, operation: 'create' } as const
  const acls = outputs.concat(deadLetterTopic).map((resourceName) => ({ ...grant, resourceName }))
  if (acls.length > 0) await cluster.client.admin.acls.create(acls)
  return (await cluster.addApplication(application)).connection
}
