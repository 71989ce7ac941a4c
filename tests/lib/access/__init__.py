"""Certificates, ACLs and the authorization matrix."""
