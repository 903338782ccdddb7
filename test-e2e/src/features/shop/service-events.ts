// Events that kill or redeploy a service, or revoke its password or a permission.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connectionOptions, createClient } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'
import { expect } from 'vitest'
import { APPLICATIONS, type Service, SERVICE_NAMES } from '../../../../examples/shop/src/layout.ts'
import { type Deployment, until } from './deployment.ts'
import type { ShopEvent } from './event.ts'

function killed(service: Service): ShopEvent {
  return {
    name: `kill-${service}`,
    run: async (deployment) => {
      const printed = deployment.watch(service)
      await until(`${service} to run`, () => deployment.shop.isRunning(service))
      await deployment.restart(service, 'SIGKILL')
      await printed('exited with SIGKILL')
    },
  }
}

/** Makes a version of a service that differs from all earlier ones. */
type Change = (deployment: Deployment, service: Service, version: number) => Promise<void>

function changedSource(from: RegExp, to: (version: number) => string): Change {
  return async (deployment, service, version) => {
    const [file, printed] = [`src/services/${service}.ts`, deployment.watch(service)]
    deployment.edit(file, from, to(version))
    deployment.edit(file, /^/, `console.log('version ${version} starts')\n`)
    await deployment.restart(service)
    await printed(`version ${version} starts`)
  }
}

function changedConnector(setting: string): Change {
  return async (deployment, service, version) => {
    const value = String(100 + version)
    await deployment.configure(service, { [setting]: value })
    await deployment.restart(service)
    await until(
      `the new configuration of ${service}`,
      async () => (await deployment.connectorConfig(service))[setting] === value,
    )
  }
}

const CHANGES: Readonly<Record<Service, Change>> = {
  checkout: changedSource(/randomInt\(\d+, 20_000\)/, (version) => `randomInt(${100 + version}, 20_000)`),
  customers: changedConnector('max.batch.size'),
  // A new stateful step, with its internal topics.
  revenue: changedSource(
    /^const worker = /m,
    (version) => `sales.keyBy(({ hour }) => hour).aggregate('added-${version}', { orders: count() })\n$&`,
  ),
  reports: changedConnector('batch.size'),
  billing: changedSource(/value: \{ orderId, cents/, (version) => `$&, added${version}: true`),
  emails: changedSource(/concurrency: \d+/, (version) => `concurrency: ${2 + (version % 7)}`),
}

let lastVersion = 1

function redeployed(service: Service): ShopEvent {
  return { name: `redeploy-${service}`, run: (deployment) => CHANGES[service](deployment, service, ++lastVersion) }
}

/** Returns an event that deploys a new version of a service, lets it work, and returns to the former version. */
export function rolledBack(service: 'revenue' | 'billing'): ShopEvent {
  return {
    name: `rollback-${service}`,
    run: async (deployment) => {
      const [file, version] = [`src/services/${service}.ts`, ++lastVersion]
      const former = deployment.read(file)
      await CHANGES[service](deployment, service, version)
      await deployment.ready()
      writeFileSync(join(deployment.directory, file), former)
      // The former version may only start if it gives up the state of the step that the new one has added.
      if (service === 'revenue')
        deployment.edit(file, /app\.run\(\{ (dropState: \[.*?\], )?/, `app.run({ dropState: ['added-${version}'], `)
      await deployment.restart(service)
    },
  }
}

/** For each service, a permission that it needs in order to process any order. */
const PERMISSIONS = {
  checkout: ['orders', 'write'],
  customers: ['customers', 'write'],
  revenue: ['revenue', 'write'],
  reports: ['revenue', 'read'],
  billing: ['invoices', 'write'],
  emails: ['emails', 'read'],
} as const satisfies Record<Service, unknown>

function aclRemoved(service: Service): ShopEvent {
  const [topic, operation] = PERMISSIONS[service]
  const changes = { orders: topic, alice: service, 'read,write': operation }
  return {
    name: `acl-${service}`,
    run: async (deployment) => {
      const { site } = deployment
      const printed = deployment.watch(service)
      await site.run('users-and-acls', 'millrace acl remove --topic orders', changes, 'No matching ACL')
      await printed(grantCommand(`User:${service}`, { resourceType: 'topic', resourceName: topic, operation }))
      await site.run('users-and-acls', 'millrace acl add --topic orders', changes)
    },
  }
}

/** Moves a user's service to a new password on the other SCRAM mechanism, and then revokes the former password. */
export async function rotatePassword(deployment: Deployment, user: string): Promise<void> {
  const { site } = deployment
  const file = `${user}.properties`
  const former = await connectionOptions(join(deployment.directory, file))
  const password = randomBytes(16).toString('hex')
  writeFileSync(site.file('password'), password)
  const mechanism = former.sasl?.mechanism === 'SCRAM-SHA-256' ? 'SCRAM-SHA-512' : 'SCRAM-SHA-256'
  const alice = `${user} --password-file password`
  await site.run('users-and-acls', 'millrace user add alice', { alice: `${alice} --mechanism ${mechanism}` })
  deployment.edit(file, /^sasl\.mechanism=.*$/m, `sasl.mechanism=${mechanism}`)
  deployment.edit(file, /password="[^"]*"/, `password="${password}"`)
  const service = deployment.services.find((name) => name === user)
  if (service !== undefined) await deployment.restart(service)
  await site.run('users-and-acls', 'millrace user add alice', { alice })
  await until(`the former password of ${user} to be rejected`, async () => {
    await using client = createClient(former)
    await expect(client.admin.describeCluster()).rejects.toThrow('invalid credentials')
    return true
  })
}

const passwordsRotated: ShopEvent = {
  name: 'passwords-rotated',
  run: async (deployment) => {
    for (const { user } of APPLICATIONS) await rotatePassword(deployment, user)
  },
}

export const SERVICE_EVENTS: readonly ShopEvent[] = [
  ...[killed, redeployed, aclRemoved].flatMap((event) => SERVICE_NAMES.map(event)),
  passwordsRotated,
]
