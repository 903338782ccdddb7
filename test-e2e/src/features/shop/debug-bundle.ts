// Checks that a debug bundle of the running shop contains no passwords, keys or records.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect } from 'vitest'
import { APPLICATIONS } from '../../../../examples/shop/src/layout.ts'
import { query } from '../../../../examples/shop/src/run/database.ts'
import type { Deployment } from './deployment.ts'
import type { ShopEvent } from './event.ts'

export const DEBUG_BUNDLE: ShopEvent = {
  name: 'debug-bundle',
  exclusive: ['node', 'cutover'],
  run: async (deployment) => {
    const { site, shop } = deployment
    // Use the most verbose log level, so that the logs cover a login and requests that carry records.
    await site.run('debug', 'millrace log level warn', { warn: 'debug' })
    await deployment.restart('checkout')
    await deployment.more()
    await site.run('debug', 'millrace debug bundle')
    await site.run('debug', 'millrace log level default')

    const bundle = gunzipSync(readFileSync(site.file('bundle.tar.gz'))).toString()
    const { brokers } = await site.client.admin.describeCluster()
    const profiles = new Set(bundle.match(/\/node-\d+\/cpu\.cpuprofile/g))
    expect(profiles.size).toBeGreaterThanOrEqual(Math.min(3, brokers.length))
    expect(['"api":"Produce"', 'User:billing', 'topic="orders"'].filter((text) => !bundle.includes(text))).toEqual([])
    expect(bundle.match(/these metrics of .*/g), 'metrics with unlisted labels').toBeNull()

    const { passwords, keys } = findSecrets(deployment)
    const customers = await query<{ id: string }>(shop.databaseUrl, 'SELECT id FROM customers')
    const records = [...shop.ledger.orders(), ...customers].map(({ id }) => id)
    expect(passwords.length).toBeGreaterThan(APPLICATIONS.length)
    expect(Math.min(keys.length, records.length)).toBeGreaterThan(0)
    const forbidden = [...passwords, ...keys, ...records, '@example.com', 'Your invoice', 'the mailbox is full']
    expect(forbidden.flatMap(encodings).filter((text) => bundle.includes(text))).toEqual([])
  },
}

/** Returns the passwords, and the lines of the private keys, in the files of the services and the nodes. */
function findSecrets({ directory, site }: Deployment): Readonly<Record<'passwords' | 'keys', readonly string[]>> {
  const text = [directory, site.file('.'), site.file('secure')]
    .flatMap((parent) => readdirSync(parent).map((name) => join(parent, name)))
    .filter((file) => /\.(properties|pem)$/.test(file))
    .map((file) => readFileSync(file, 'utf8').replaceAll('\\n', '\n'))
    .join('\n')
  const keys = text.match(/BEGIN [A-Z ]*PRIVATE KEY-----[^-]+/g) ?? []
  return {
    passwords: [...new Set(text.match(/(?<=password=")[^"]+/g))],
    keys: keys.flatMap((key) => key.match(/[\w+/]{32,}/g) ?? []),
  }
}

/** Returns a string in plain, base64, hex and decimal byte form: the ways in which it might appear in output. */
function encodings(text: string): readonly string[] {
  const bytes = Buffer.from(text)
  return [text, bytes.toString('base64'), bytes.toString('hex'), bytes.join()]
}
