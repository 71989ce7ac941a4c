import { brokerBadge, diskColumn, STATUS_EVERY_MS } from "../lib/cluster.js";
import { link } from "../lib/dom.js";
import { bytes, sentence, text } from "../lib/format.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { clusterTraffic, pollTraffic, rateColumn } from "../lib/traffic.js";
import { badge, card, twoLines } from "../lib/widgets.js";

function clientAddresses(broker) {
  return Object.entries(broker.listeners).filter(([name]) => name !== "control")
    .map(([, address]) => address).join(", ");
}

function render(view) {
  let registered = null;
  let traffic = new Map();
  const brokers = table({
    empty: "No broker has registered yet.",
    columns: [
      {
        title: "Broker",
        value: (broker) => broker.node_id,
        cell: (broker) => twoLines(link(`Broker ${broker.node_id}`, "brokers", broker.node_id), clientAddresses(broker)),
      },
      { title: "State", cell: brokerBadge },
      textColumn("Rack", "rack"),
      numberColumn("Replicas", "replicas"),
      numberColumn("Leaders", "leaders"),
      rateColumn("In", "produced_bytes"),
      rateColumn("Out", "fetched_bytes"),
      numberColumn("Data", "disk_bytes", bytes),
      diskColumn,
      { ...textColumn("Version", "software_version"), format: (version) => twoLines(...text(version).split("+")) },
    ],
  });
  const controllers = table({
    columns: [
      {
        title: "Controller",
        value: (controller) => controller.node_id,
        cell: (controller) => twoLines(`Controller ${controller.node_id}`, controller.address),
      },
      {
        title: "State",
        cell: (c) => (c.is_connected ? badge("Online", "good") : badge("Offline", "bad")),
      },
      { title: "Role", cell: (c) => (c.is_leader ? badge("Leader", "info") : sentence(c.role)) },
      numberColumn("Metadata log index", "match_index"),
      textColumn("Problem", "problem"),
    ],
  });
  const show = () => brokers.update(registered?.map((b) => ({ ...traffic.get(b.node_id), ...b })));
  brokers.node.classList.add("dense");
  view.heading("Brokers");
  view.append(card(null, brokers.node), card("Controllers", controllers.node));

  view.poll(async (call) => {
    const status = await call("cluster");
    registered = status.brokers;
    controllers.update(status.controllers);
    show();
  }, STATUS_EVERY_MS);
  pollTraffic(view, clusterTraffic, (sample) => {
    traffic = sample.brokers;
    show();
  });
}

export default { path: "brokers", nav: { label: "Brokers", icon: "server", order: 20 }, render };
