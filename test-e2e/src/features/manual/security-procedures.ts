// Procedures for certificates, users, ACLs and quotas.
import { readFileSync, writeFileSync } from 'node:fs'
import { ServerProcess } from '@millrace/chaos'
import { clientConfig, createClient } from '@millrace/client'
import { TestCa } from '@millrace/test-servers'
import { expect } from 'vitest'
import { freePort } from '../../../../packages/cli/test/dev-ports.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { CLI } from '../../harness/cluster/node-program.ts'
import { addSaslListener } from '../../harness/cluster/secure-listeners.ts'
import type { Procedure } from './procedure.ts'

/**
 * The error for logging in with the old password. The test interrupts each command and reruns it. The rerun gets this
 * error if the first attempt had already replaced or removed the password.
 */
const REFUSED = 'invalid credentials'

export const ACCESS: readonly Procedure[] = [
  {
    name: 'set and remove quotas',
    run: async (site) => {
      const limits = {
        '--user alice': 'producer_byte_rate=10MB',
        '--user alice --client import': 'producer_byte_rate=50MB',
        '--client-defaults': 'request_percentage=25',
        '--ip-defaults': 'connection_creation_rate=20',
      }
      for (const [entity, limit] of Object.entries(limits))
        await site.run('users-and-acls', `millrace quota set ${entity} ${limit}`)
      expect((await site.run('users-and-acls', 'millrace quota list')).trim().split('\n')).toHaveLength(6)
      for (const entity of Object.keys(limits))
        await site.run('users-and-acls', 'millrace quota remove', { '--user alice': entity }, 'There is no such quota')
      expect(await site.run('users-and-acls', 'millrace quota list')).toBe('There are no quotas.\n')
    },
  },
  {
    name: 'limit the connections while the brokers run',
    follows: true,
    run: async (site) => {
      const { admin } = site.client
      const ids = site.cluster.nodes.map(({ id }) => id)
      const limit = async (max: string | null): Promise<void> => {
        for (const id of ids)
          await admin.configs.alter([{ type: 'broker', name: `${id}`, changes: { 'max.connections.per.ip': max } }])
      }
      await limit('0')
      await using late = createClient({ bootstrap: site.cluster.bootstrap, retryTimeoutMs: 2_000 })
      await expect(late.admin.describeCluster()).rejects.toBeInstanceOf(Error)
      await site.more()
      await limit(null)
      expect((await late.admin.describeCluster()).brokers).toHaveLength(ids.length)
    },
  },
  {
    name: 'make a secured cluster from nothing',
    follows: true,
    run: async (site) => {
      const port = await freePort(3)
      await site.run('security', 'millrace security init secure', { secure: `secure --port ${port}` })
      const nodes = [1, 2, 3].map((id) => {
        const args = ['server', '--config', site.file(`secure/node-${id}.properties`)] as const
        const program = { command: () => [process.execPath, CLI, ...args] as const }
        return new ServerProcess(id, { port: port + id - 1, directory: site.file(`secure-${id}`), program })
      })
      try {
        await Promise.all(nodes.map((node) => node.start()))
        await using client = createClient({
          ...(await clientConfig(site.file('secure/admin.properties'))),
          bootstrap: [`127.0.0.1:${port}`],
        })
        await client.admin.waitForBrokers(3)
        await client.admin.createTopic({ name: 'orders', replicationFactor: 3 })
        await client.producer().send({ topic: 'orders', value: 'order 1' })
      } finally {
        await Promise.all(nodes.map((node) => node.kill('SIGKILL')))
      }
    },
  },
  {
    name: 'enable authorization, and add ACLs',
    follows: true,
    run: async (site) => {
      for (const { id } of site.cluster.nodes) {
        site.set(id, 'authorizer.class.name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer')
        site.set(id, 'super.users', 'User:admin;User:ANONYMOUS')
      }
      await site.restartInTurn()
      for (const rule of ['--topic orders', '--topic orders- --prefixed', '--group billing', '--cluster'])
        await site.run('users-and-acls', `millrace acl add ${rule}`)
      const listed = async (): Promise<string> => site.run('users-and-acls', 'millrace acl list')
      expect(await listed()).toMatch(/alice +allow +read/)
      await site.run('users-and-acls', 'millrace acl remove --topic orders', {}, 'No matching ACL')
      expect(await listed()).not.toMatch(/alice +allow +read/)
    },
  },
]

export const CERTIFICATES_AND_USERS: readonly Procedure[] = [
  {
    name: 'enable TLS between nodes while all are stopped, and replace a certificate while they run',
    run: async (site) => {
      const { nodes } = site.cluster
      await Promise.all(nodes.map(({ id }) => site.stop(id)))
      const ca = new TestCa()
      try {
        const files: string[] = []
        for (const node of nodes)
          files.push((await addSaslListener(node, { ca, tls: true, peers: true })).certificate?.path ?? '')
        await Promise.all(nodes.map(({ id }) => site.start(id)))
        await site.whole()
        const logHas = (text: string) => (): true | null =>
          site
            .node(1)
            .lines()
            .some(({ event }) => event.includes(text))
            ? true
            : null
        const renewed = readFileSync(ca.issue('/OU=nodes/CN=renewed').path)
        if (site.cut) {
          writeFileSync(files[0] as string, renewed.subarray(0, renewed.length / 2))
          await waitFor('the rejection of half a certificate', 60_000, logHas('keeps its certificate'))
        }
        writeFileSync(files[0] as string, renewed)
        // The node retries loading the certificate once a minute.
        await waitFor('the new certificate', 90_000, logHas('uses the new certificate'))
        await site.whole()
      } finally {
        ca.remove()
      }
    },
  },
  {
    name: 'renew the certificates of the nodes',
    site: { security: 'optional' },
    run: async (site) => {
      const certificates = (): string[] =>
        site.cluster.nodes.map(({ id }) => readFileSync(site.file(`secure/node-${id}.properties`), 'utf8'))
      const before = certificates()
      await site.run('security', 'millrace security init secure')
      for (const [at, text] of certificates().entries()) expect(text).not.toBe(before[at])
      await site.restartInTurn()
      await site.run('users-and-acls', 'millrace user list')
    },
  },
  {
    name: 'add a user, give access, and remove both',
    site: { security: 'optional' },
    follows: true,
    run: async (site) => {
      writeFileSync(site.file('password'), 'secret')
      await site.run('users-and-acls', 'millrace user add alice', { alice: 'alice --password-file password' })
      await site.run('users-and-acls', 'millrace acl add --topic orders --user alice')
      expect(await site.run('users-and-acls', 'millrace user list')).toContain('alice')
      await site.run('users-and-acls', 'millrace acl remove --topic orders', {}, 'No matching ACL')
      await site.run('users-and-acls', 'millrace user remove alice', {}, 'has no password')
      expect(await site.run('users-and-acls', 'millrace user list')).not.toContain('alice')
    },
  },
  {
    name: "replace the administrator's password",
    site: { security: 'optional' },
    follows: true,
    run: async (site) => {
      const settings = site.file('secure/admin.properties')
      const old = readFileSync(settings, 'utf8')
      const replaced = old.replace(/password="[^"]*"/, 'password="new-secret"')
      writeFileSync(site.file('password'), 'new-secret')
      // If the interrupted command had succeeded, the old password is rejected.
      const options = { admin: 'admin --password-file password' }
      await site.run('users-and-acls', 'millrace user add admin', options, REFUSED)
      writeFileSync(settings, replaced)
      await waitFor('the new password', 30_000, () => site.run('users-and-acls', 'millrace user list'))
      writeFileSync(settings, old)
      await expect(site.run('users-and-acls', 'millrace user list')).rejects.toThrow('password')
    },
  },
  {
    name: 'regain access when no user is left',
    site: { security: 'optional' },
    run: async (site) => {
      const settings = site.file('secure/admin.properties')
      const old = readFileSync(settings, 'utf8')
      writeFileSync(site.file('password'), 'new-secret')
      await site.run('users-and-acls', 'millrace user add admin', { admin: 'admin --password-file password' }, REFUSED)
      writeFileSync(settings, old.replace(/password="[^"]*"/, 'password="new-secret"'))
      await site.run('users-and-acls', 'millrace user remove alice', { alice: 'admin' }, REFUSED)
      await expect(site.run('users-and-acls', 'millrace user list')).rejects.toThrow('password')

      const renamed = (text: string): string =>
        text.replaceAll('"admin"', '"rescue"').replaceAll('User:admin', 'User:rescue')
      for (const { id } of site.cluster.nodes) {
        const file = site.file(`secure/node-${id}.properties`)
        writeFileSync(file, renamed(readFileSync(file, 'utf8')))
      }
      await site.restartInTurn()
      writeFileSync(settings, renamed(old))
      await site.run('users-and-acls', 'millrace user list')
    },
  },
]
