"""The workload `interfaces`, which times every feature through each interface that offers it."""
