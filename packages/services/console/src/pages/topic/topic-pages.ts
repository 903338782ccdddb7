import type { Change, Page } from '../page.ts'
import { topicAccessPage } from './access/access-page.ts'
import { consumersPage } from './consumers/consumers-page.ts'
import { createTopic, newTopicPage } from './create/new-topic-page.ts'
import { messagesPage } from './messages/messages-page.ts'
import { deleteRecords } from './partitions/delete-records.ts'
import { deleteTopic } from './partitions/delete-topic.ts'
import { partitionsPage } from './partitions/partitions-page.ts'
import { raisePartitions } from './partitions/raise-partitions.ts'
import { scheduledPage } from './scheduled/scheduled-page.ts'
import { changeSetting, settingsPage } from './settings/settings-page.ts'

export const TOPIC_PAGES: readonly Page[] = [
  newTopicPage,
  messagesPage,
  // A topic named `new` needs this route, because `/topics/new` creates topics.
  { ...messagesPage, path: '/topics/:topic/messages' },
  partitionsPage,
  consumersPage,
  scheduledPage,
  settingsPage,
  topicAccessPage,
]

export const TOPIC_CHANGES: readonly Change[] = [
  createTopic,
  deleteTopic,
  raisePartitions,
  deleteRecords,
  changeSetting,
]
