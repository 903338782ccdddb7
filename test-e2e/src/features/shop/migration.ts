// The shop moves to a second secured cluster, as docs/operate/from-kafka.md says. Nothing may be lost or repeated.
import { expect } from 'vitest'
import { SUPPORT } from '../../../../examples/shop/src/layout.ts'
import { type Deployment, type ShopSite, until } from './deployment.ts'
import type { ShopEvent } from './event.ts'
import {
  copyTopics,
  createUsers,
  grantReadingOrigins,
  openSecondSite,
  pointTo,
  prepareQueue,
  repeat,
  untilInStep,
  untilStatus,
} from './second-site.ts'
import { enableValidation } from './validation.ts'

/**
 * The consumer group of each consuming service. These services also produce, so they can run on the second cluster only
 * after the promotion has made its topics writable.
 */
const CONSUMERS = { reports: 'connect-reports', revenue: 'revenue', billing: 'billing' } as const

export const MIGRATION: ShopEvent = {
  name: 'migration',
  exclusive: ['cutover'],
  run: async (deployment, others) => {
    const first = deployment.site
    const second = await openSecondSite(deployment)
    // Wait for any concurrent event, which still acts on the source and may create topics.
    await others
    // Redrive a dead letter before the migration, to test that the second cluster still shows that dead letter as
    // redriven.
    await until('a dead letter to send back', async () => (await deployment.shop.sendBack()) > 0)
    await copyTopics(second.site)
    await untilInStep(first, second.site)
    await createUsers(deployment, second.site)
    await grantReadingOrigins(second.site)
    await cutOver(deployment, second)
    // Do not verify repartition topics, because the streams library deletes their records as soon as they are
    // processed.
    const kept = (await deployment.topics()).filter((name) => !/^__|-repartition$/.test(name))
    const verified = await second.site.run('from-kafka', 'millrace migrate verify', {
      verify: `verify ${kept.join(' ')}`,
    })
    expect(verified).toContain('all are the same')
    // From here on, orders can only flow through the second site.
    await Promise.all(first.running().map((node) => node.kill('SIGKILL')))
  },
}

async function cutOver(deployment: Deployment, second: ShopSite): Promise<void> {
  const { shop, site: first } = deployment
  // Stop the source's scheduler early, so that overdue reminders are still pending at the promotion.
  await first.run('from-kafka', 'millrace topic alter orders --config', { orders: 'payment-reminders' })
  for (const [service, group] of Object.entries(CONSUMERS) as [keyof typeof CONSUMERS, string][]) {
    await shop.stop(service)
    await untilStatus(second.site, `the group ${group} to be ready`, ({ groups }) =>
      groups.some((status) => status.group === group && status.state === 'ready'),
    )
    pointTo(deployment, service, second)
    shop.start(service)
  }
  await until('the queue to finish its jobs', async () =>
    (await first.client.admin.shareGroups.offsets('emails')).every(({ lag }) => lag === 0),
  )
  await shop.stop('emails')
  for (const service of ['customers', 'checkout'] as const) {
    pointTo(deployment, service, second)
    await deployment.restart(service)
  }
  await untilInStep(first, second.site)
  await prepareQueue(second.site, '--to-latest')
  await repeat(second.site, 'from-kafka', 'millrace migrate promote')
  // A migration does not copy these settings.
  await enableValidation(second.site)
  for (const user of ['emails', SUPPORT.user]) pointTo(deployment, user, second)
  shop.start('emails')
  deployment.switchTo(second)
}
