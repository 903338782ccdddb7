import { html, type Markup } from '@millrace/base'
import type { Client } from '@millrace/client'
import { expect, test, vi } from 'vitest'
import { startJob } from '../../src/pages/restore-points/topic-job.ts'
import { Visitor } from '../../src/visitors/visitor.ts'

test('an undelete keeps the client of a user who logs out, until it has ended', async () => {
  const close = vi.fn(async () => undefined)
  const visitor = new Visitor({ name: 'ann', client: { close } as unknown as Client, mayChange: true })
  const work = Promise.withResolvers<Markup>()
  startJob(visitor, { action: 'Undeleting', topic: 'orders' }, () => work.promise)
  await visitor.logOut()
  expect(close).not.toHaveBeenCalled()
  work.resolve(html`Done.`)
  await expect.poll(() => close.mock.calls).toHaveLength(1)
})
