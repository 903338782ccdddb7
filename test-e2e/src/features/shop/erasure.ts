// The event in which a customer asks to be forgotten. The orders and invoices stay, because they have only the ID.
import { join } from 'node:path'
import { type Format, json, text } from '@millrace/client'
import { expect } from 'vitest'
import type { Customer, Reminder } from '../../../../examples/shop/src/records.ts'
import { query } from '../../../../examples/shop/src/run/database.ts'
import { filesWith } from '../erasure/files.ts'
import type { ShopEvent } from './event.ts'

export const CUSTOMER_ERASED: ShopEvent = {
  name: 'customer-erased',
  exclusive: ['node', 'drain', 'cutover'],
  // A later event may write the customer's reminders again, by replaying the orders.
  isFinal: true,
  run: async (deployment, others) => {
    await others
    const { site, shop } = deployment
    await site.run('upgrade', 'millrace cluster finalize', { ' --dry-run': '' })
    // The verdict stops the checkout, so that all customers until now are done with their orders.
    expect((await deployment.verdict()).problems).toEqual([])
    const readAll = <V>(topic: string, value: Format<V>) =>
      Array.fromAsync(site.client.consumer({ assign: [{ topic }], until: 'end', key: text, value }))
    const [reminders, customers] = [
      await readAll('reminders', json<Reminder>()),
      await readAll('customers', json<Customer>()),
    ]
    const { key, value } = customers.find((record) => record.value?.id === reminders[0]?.key) ?? expect.unreachable()
    const { id, email } = value ?? expect.unreachable()
    const files = (): string[] =>
      filesWith(email, [...site.running().map(({ data }) => data), join(deployment.directory, 'state')])
    expect(files()).not.toEqual([])
    await deployment.ready()

    await query(shop.databaseUrl, `DELETE FROM customers WHERE id = '${id}'`)
    const changes = { '--topic orders': '--step with-country', 'customer-42': `${id} --key '${key}' --yes` }
    expect(await site.run('erasure', 'millrace erase --topic customers', changes)).toContain(
      'Covered in revenue: step with-country and step reminders.',
    )
    expect(files()).toEqual([])
    const changelog = await readAll('revenue-with-country-country-changelog', text)
    expect(changelog.filter((record) => record.key === id).map((record) => record.value)).toEqual([null])
    // The reminders have the customer's key, so they are gone. The totals still count the orders.
    const erased = reminders.flatMap((record) => (record.key === id && record.value?.orderId) || [])
    const { amend } = deployment
    deployment.amend = (facts) => amend({ ...facts, reminders: [...facts.reminders, ...erased] })
  },
}
